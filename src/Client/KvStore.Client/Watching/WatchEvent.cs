using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Client;

/// <summary>One change of one key.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Entry">
/// The new entry. For a deleted key, only <see cref="KvEntry.Key"/> and <see cref="KvEntry.ModRevision"/> are set.
/// </param>
/// <param name="Previous">
/// The previous entry, with <see cref="WatchOptions.WithPrevious"/>. Null if there was none, or if it was compacted.
/// </param>
public sealed record WatchEvent(WatchEventKind Kind, KvEntry Entry, KvEntry? Previous)
{
    /// <summary>The key.</summary>
    public KvBytes Key => Entry.Key;

    /// <summary>True if the key did not exist before.</summary>
    public bool IsCreation => Kind == WatchEventKind.Put && Entry.CreateRevision == Entry.ModRevision;

    internal static WatchEvent Of(Event change) =>
        new(
            change.Type == Event.Types.EventType.Put ? WatchEventKind.Put : WatchEventKind.Delete,
            KvEntry.Of(change.Kv),
            KvEntry.OrNone(change.PrevKv)
        );
}

/// <summary>The kind of a change.</summary>
public enum WatchEventKind
{
    /// <summary>The key was set.</summary>
    Put,

    /// <summary>The key was deleted, or its lease ended.</summary>
    Delete,
}

/// <summary>
/// Changes that arrived together. All changes of a revision are in one batch, so a transaction is never split.
/// </summary>
/// <param name="Revision">
/// All changes up to this revision were received. With events, it is the revision of the last one. Without events, it
/// is the revision of the store.
/// </param>
/// <param name="Events">The changes, in the order of their revisions. Empty in a progress notification.</param>
public sealed record WatchBatch(Revision Revision, IReadOnlyList<WatchEvent> Events)
{
    /// <summary>True for a progress notification, which contains no events.</summary>
    public bool IsProgress => Events.Count == 0;

    internal static WatchBatch Of(WatchResponse answer)
    {
        var events = new WatchEvent[answer.Events.Count];
        for (var i = 0; i < events.Length; i++)
            events[i] = WatchEvent.Of(answer.Events[i]);
        return new WatchBatch(
            events is [.., var last] ? last.Entry.ModRevision : new Revision(answer.Header.Revision),
            events
        );
    }
}
