using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;

namespace KvStore.Simulation;

/// <summary>
/// All changes of the key space, read from the first member that publishes each revision or, for real members, from one
/// watch of all keys. Watchers, serializable reads and acknowledged writes are checked against this history.
/// <see cref="StateChecks"/> checks that the members agree with each other.
/// </summary>
/// <remarks>
/// A revision that is compacted in the batch that created it cannot be read. Such revisions form a gap, and checks that
/// depend on the gap are skipped.
/// </remarks>
public sealed class EventHistory(IVerdict verdict)
{
    private readonly List<Change> _changes = [];
    private readonly Dictionary<string, List<Change>> _changesOfKey = [];
    private readonly SortedSet<string> _keys = new(StringComparer.Ordinal);
    private readonly List<KeyEvent> _read = [];
    private readonly ByteWriter _stored = new();
    private Revision _gapEnd;

    /// <summary>The latest revision that any member has made visible to readers.</summary>
    public Revision Known { get; private set; } = new(1);

    /// <summary>The highest compaction that any member has begun.</summary>
    public Revision Compacted { get; private set; }

    public int Changes => _changes.Count;

    /// <summary>
    /// Records the new revisions that a member published after applying entries, installing a snapshot or starting.
    /// </summary>
    public void OnPublished(MvccView view)
    {
        OnCompacted(view.Compacted);
        if (view.Current <= Known)
            return;
        var from = Known.Next;
        if (from < view.Compacted)
        {
            from = view.Compacted;
            _gapEnd = from;
            verdict.Sometimes("revisions that no checker saw");
        }

        _read.Clear();
        for (var next = from; next <= view.Current; )
            next = view.ReadEvents(WantedKeys.All, next, view.Current, 1000, 1 << 20, withPrevious: false, _read);
        foreach (var happened in _read)
            Add(happened.Revision, happened.Type == KeyEventType.Delete, happened.KeyValue.ToArray());
        Known = view.Current;
    }

    /// <summary>Records the next response of the watch that follows all keys from the first revision on.</summary>
    public void OnWatched(IEnumerable<Event> events)
    {
        var sub = 0;
        foreach (var happened in events)
        {
            var at = new Revision(happened.Kv.ModRevision);
            if (at == Known.Next)
                sub = 0;
            else if (at != Known || sub == 0)
                verdict.Fail($"the watch of all keys got revision {at} after {Known}");
            Add(new ItemRevision(at, sub++), happened.Type == Event.Types.EventType.Delete, happened.Kv.ToByteArray());
            Known = at;
        }
    }

    /// <summary>Records that a compaction at this revision may have begun.</summary>
    public void OnCompacted(Revision at)
    {
        if (at > Compacted)
            Compacted = at;
    }

    /// <summary>
    /// True if every change from this revision on was recorded, and none was compacted before it could be read.
    /// </summary>
    public bool IsWhole(Revision from) => from > _gapEnd;

    /// <summary>
    /// Returns the position, in the list of recorded changes, of the first change at or after a revision.
    /// </summary>
    public int PositionOf(Revision from) => PositionIn(_changes, from);

    /// <summary>Returns the recorded change at a position in revision order, or null after the last change.</summary>
    public Change? At(int position) => position < _changes.Count ? _changes[position] : null;

    /// <summary>The last change of a key up to a revision, which may be its deletion; null if there is none.</summary>
    public Change? LastChange(string key, Revision at) =>
        _changesOfKey.TryGetValue(key, out var changes) && PositionIn(changes, at.Next) is > 0 and var position
            ? changes[position - 1]
            : null;

    /// <summary>The last put of each key that exists at a revision, in the order of the keys.</summary>
    /// <param name="key">The first key.</param>
    /// <param name="end">As in a request: empty for one key, a zero byte for no end.</param>
    /// <param name="at">The revision.</param>
    public IEnumerable<Change> StateAt(string key, string end, Revision at)
    {
        var keys = end switch
        {
            "" => [key],
            "\0" => _keys.Where(one => string.CompareOrdinal(one, key) >= 0),
            _ => _keys.GetViewBetween(key, end).Where(one => one != end),
        };
        return keys.Select(one => LastChange(one, at)).OfType<Change>().Where(static change => !change.IsDelete);
    }

    /// <summary>Checks that an acknowledged put or delete is in the history, at the revision in its response.</summary>
    public void MustContain(Revision revision, string key, bool isDelete)
    {
        if (!IsWhole(revision))
            return;
        for (var position = PositionOf(revision); At(position) is { } change && change.At.Main == revision; position++)
        {
            if (change.Key == key && change.IsDelete == isDelete)
                return;
        }

        verdict.Fail(
            $"the {(isDelete ? "delete" : "put")} of {key} at revision {revision} was acknowledged, and never happened"
        );
    }

    /// <summary>Checks that a member's view at a revision is exactly the state of that revision.</summary>
    public void MustEqual(MvccView view, Revision at, string who)
    {
        if (at > Known)
        {
            verdict.Fail($"{who} shows revision {at}, and nobody has published more than {Known}");
            return;
        }

        if (_gapEnd > Revision.Zero)
            return;
        var expected = StateAt("", "\0", at).ToDictionary(static change => change.Key);
        var cursor = view.Seek([0], [0], at);
        while (cursor.MoveNext())
        {
            var key = System.Text.Encoding.Latin1.GetString(cursor.Key);
            _stored.Clear();
            view.CopyKeyValue(cursor.Version, _stored);
            if (
                !expected.Remove(key, out var change)
                || change.KeyValue is null
                || !_stored.WrittenSpan.SequenceEqual(change.Bytes)
            )
                verdict.Fail(
                    $"{who} shows {key} as of revision {at} as modified at {cursor.Version.Modified.Main}, but it was {change?.At.Main}"
                );
        }

        foreach (var (key, change) in expected)
            verdict.Fail($"{who} does not show {key} as of revision {at}, but it was put at {change.At.Main}");
    }

    private static int PositionIn(List<Change> changes, Revision from)
    {
        var low = 0;
        var high = changes.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (changes[middle].At.Main < from)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    private void Add(ItemRevision at, bool isDelete, byte[] bytes)
    {
        var keyValue = KeyValue.Parser.ParseFrom(bytes);
        var key = System.Text.Encoding.Latin1.GetString(keyValue.Key.Span);
        if (_keys.Add(key))
            _changesOfKey[key] = [];
        var changesOfKey = _changesOfKey[key];
        var previous = changesOfKey.LastOrDefault();
        var change = new Change(
            at,
            key,
            isDelete,
            bytes,
            keyValue,
            previous,
            PreviousIsKnown: previous is not null ? IsWhole(previous.At.Main) : _gapEnd == Revision.Zero
        );
        _changes.Add(change);
        changesOfKey.Add(change);
    }

    /// <summary>One change of one key.</summary>
    /// <param name="At">The revision and sub-revision.</param>
    /// <param name="Key">The key, with one character for each byte.</param>
    /// <param name="IsDelete">True for a tombstone.</param>
    /// <param name="Bytes">The encoded key-value pair.</param>
    /// <param name="KeyValue">The decoded key-value pair.</param>
    /// <param name="Previous">The previous change of the same key.</param>
    /// <param name="PreviousIsKnown">False if a gap in the history may hide the previous change.</param>
    public sealed record Change(
        ItemRevision At,
        string Key,
        bool IsDelete,
        byte[] Bytes,
        KeyValue KeyValue,
        Change? Previous,
        bool PreviousIsKnown
    );
}
