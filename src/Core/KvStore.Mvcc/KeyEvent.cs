using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>One change of one key, ready for watchers. Immutable. All senders share its encoded bytes.</summary>
/// <param name="Type">Put or delete.</param>
/// <param name="Revision">The position of the change in the history.</param>
/// <param name="Key">The key; a part of <paramref name="KeyValue"/>.</param>
/// <param name="KeyValue">
/// The encoded <c>mvccpb.KeyValue</c> for <c>Event.kv</c>. For a delete it has only key and mod_revision.
/// </param>
/// <param name="Previous">
/// The version that was live before this change's revision, to look up <c>prev_kv</c>. Null if there was none, if the
/// key was created in this revision, if it was not requested, or if compaction has removed it. As in etcd, an earlier
/// change in the same revision does not count.
/// </param>
public readonly record struct KeyEvent(
    KeyEventType Type,
    ItemRevision Revision,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> KeyValue,
    PairAddress? Previous
);

/// <summary>The values match <c>mvccpb.Event.EventType</c>.</summary>
public enum KeyEventType : byte
{
    Put = 0,
    Delete = 1,
}
