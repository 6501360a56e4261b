using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// One read of past events from the revision table (<c>R</c>), for unsynced watchers. If the index can find the wanted
/// changes cheaply, only these are fetched; otherwise the table is scanned. The limits count unwanted rows too, because
/// they bound the time of a read.
/// </summary>
internal sealed class HistoryReading(
    IndexSlabs slabs,
    IndexVersion version,
    IOrderedStore store,
    int revisionsMax,
    long bytesMax,
    bool withPrevious
)
{
    /// <summary>
    /// The size of a memory block for past events. The larger blocks used for new events would stay mostly empty in a
    /// short read.
    /// </summary>
    private const int BlockBytes = 16 * 1024;

    private readonly EventBlocks _blocks = new(BlockBytes);

    /// <summary>
    /// For each key, the version record of its last event in this read. A key is identified by its newest version
    /// record.
    /// </summary>
    private readonly Dictionary<uint, uint> _reached = [];

    private Revision _last;
    private int _revisions;
    private long _bytes;

    public Revision Read(WantedKeys keys, Revision from, Revision to, List<KeyEvent> events) =>
        ChangeSearch.Find(slabs, version, keys, from) is { } changes
            ? Fetch(changes, to, events)
            : Scan(keys, from, to, events);

    private Revision Fetch(List<(ItemRevision Revision, uint Record)> changes, Revision to, List<KeyEvent> events)
    {
        var stored = new ByteWriter();
        var reads = new RevisionReads(store);
        try
        {
            foreach (var (revision, record) in changes)
            {
                if (revision.Main > to)
                    break;
                if (!TryEnter(revision.Main))
                    return revision.Main;
                stored.Clear();
                var found = reads.TryCopy(revision, stored);
                Check.That(found, "the store has every change above the compacted revision");
                _bytes += stored.WrittenCount;
                var previous = withPrevious ? IndexSearch.VersionBefore(slabs, in slabs.Records[record]) : null;
                events.Add(EventOf(revision, stored.WrittenSpan, previous));
            }

            return to.Next;
        }
        finally
        {
            reads.Dispose();
        }
    }

    private Revision Scan(WantedKeys keys, Revision from, Revision to, List<KeyEvent> events)
    {
        Span<byte> first = stackalloc byte[StoreKeys.RevisionKeyBytes];
        Span<byte> end = stackalloc byte[StoreKeys.RevisionKeyBytes];
        StoreKeys.WriteRevisionKey(first, new ItemRevision(from, 0));
        StoreKeys.WriteRevisionKey(end, new ItemRevision(to.Next, 0));
        using var scan = store.Scan(first, end);
        while (scan.MoveNext())
        {
            var revision = StoreKeys.ReadRevisionKey(scan.Key);
            if (!TryEnter(revision.Main))
                return revision.Main;
            var stored = scan.Value;
            _bytes += stored.Length;
            var key = stored[KeyValueWire.KeyOf(stored, out _)];
            if (keys.Contains(key))
                events.Add(EventOf(revision, stored, withPrevious ? PreviousOf(key, revision) : null));
        }

        return to.Next;
    }

    /// <summary>
    /// Counts a revision against the limits. False if the read must end before it. The first revision is always read,
    /// so that the reader makes progress.
    /// </summary>
    private bool TryEnter(Revision revision)
    {
        if (revision == _last)
            return true;
        if (_revisions > 0 && (_revisions >= revisionsMax || _bytes >= bytesMax))
            return false;
        _revisions++;
        _last = revision;
        return true;
    }

    private KeyEvent EventOf(ItemRevision revision, ReadOnlySpan<byte> stored, PairAddress? previous)
    {
        var keyRange = KeyValueWire.KeyOf(stored, out var isTombstone);
        var key = stored[keyRange];
        Memory<byte> pair;
        if (isTombstone)
        {
            pair = _blocks.Take(KeyValueWire.SizeOfDeleted(key, revision.Main.Value, out _));
            KeyValueWire.WriteDeleted(pair.Span, key, revision.Main.Value);
        }
        else
        {
            pair = _blocks.Take(stored.Length);
            stored.CopyTo(pair.Span);
        }

        var type = isTombstone ? KeyEventType.Delete : KeyEventType.Put;
        return new KeyEvent(type, revision, pair[keyRange], pair, previous);
    }

    /// <summary>
    /// The key's live version before an event. Null for an event at the compacted revision, whose predecessor is or
    /// will soon be removed.
    /// </summary>
    private PairAddress? PreviousOf(ReadOnlySpan<byte> key, ItemRevision revision)
    {
        if (revision.Main <= version.Compacted)
            return null;
        var found = IndexSearch.TryFind(slabs, version.Root, key, out var newest);
        Check.That(found, "the index knows every key with an event above the compacted revision");
        var record = RecordAt(newest, revision);
        _reached[newest] = record;
        return IndexSearch.VersionBefore(slabs, in slabs.Records[record]);
    }

    /// <summary>
    /// Finds the version record of an event. It continues after the key's last event in this read, or else walks back
    /// from the newest version. So each key's chain is searched once per read, not once per event.
    /// </summary>
    private uint RecordAt(uint newest, ItemRevision revision)
    {
        if (_reached.TryGetValue(newest, out var record))
            record = slabs.Records[record].Next;
        else
            record = newest;
        while (record != 0)
        {
            ref var change = ref slabs.Records[record];
            if (change.Main == revision.Main.Value && change.Sub == revision.Sub)
                return record;
            record = change.Previous;
        }

        Check.Broken("the index knows every event above the compacted revision");
        return 0;
    }
}
