using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>
/// Reads many keys, mostly without filling the block cache (ADR 0063). Keys that lie close together go to
/// <see cref="DenseReads"/>. The others are searched with RocksDB's MultiGet, in groups of bounded size. MultiGet reads
/// one block after the other, so while values come from the disk, several threads read them. Any thread.
/// </summary>
internal sealed class BatchReads(DatabaseHandle database, RocksStoreOptions options) : IDisposable
{
    /// <summary>
    /// The most keys in one call of MultiGet, which reads their blocks into one buffer. With this limit and
    /// <see cref="GroupBytesMax"/>, that buffer usually stays below 256 KiB. For a larger one, the C library would map
    /// new pages each time.
    /// </summary>
    private const int GroupKeysMax = 24;

    private const int GroupBytesMax = 192 << 10;

    /// <summary>
    /// One of this many groups adds its blocks to the block cache. The other groups do not even cache a file's index
    /// or filter, and read them again until such a group comes. The number is prime, so that the turn does not always
    /// fall on the same part of a list.
    /// </summary>
    private const int GroupsPerFill = 31;

    /// <summary>
    /// The threads that help all lists together. A sync of the log may wait behind one read of each thread, which is
    /// about 2 ms at 3,000 IOPS.
    /// </summary>
    private const int ThreadsMax = 7;

    /// <summary>After this many searches, a scan is considered again, because the keys may have come closer.</summary>
    private const int SearchesBetweenScans = 256;

    private readonly DenseReads _dense = new(options);
    private readonly ReadOptionsHandle _filling = new(upperBoundExclusive: [], fillCache: true, aheadBytes: 0);
    private readonly ReadOptionsHandle _passing = new(upperBoundExclusive: [], fillCache: false, aheadBytes: 0);

    // A small value may share its block with a huge one, and MultiGet holds each block both compressed and
    // uncompressed. A scan may hold WaitingTablesMax such blocks, so half as many keys need as much memory as a scan.
    private readonly int _keysMax = Math.Min(GroupKeysMax, options.WaitingTablesMax / 2);

    // Each thread reads one key at a time, so together they need no more memory than one group.
    private readonly ReadThreads _threads = new(Math.Min(ThreadsMax, options.WaitingTablesMax / 2));
    private uint _groups;

    /// <summary>Whether the latest reads needed the disk. Cached values are read faster by one thread.</summary>
    private volatile bool _isCold;

    /// <summary>Implements <see cref="IOrderedStore.TryGetMany"/>.</summary>
    public bool TryRead(
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination,
        DeletionMarks marks
    )
    {
        var keyLength = keys.Length / Math.Max(places.Length, 1);
        for (var done = 0; done < places.Length; )
        {
            done += Scan(keys[(done * keyLength)..], places[done..], destination, marks);
            var count = Math.Min(places.Length - done, SearchesBetweenScans);
            var searched = keys.Slice(done * keyLength, count * keyLength);
            if (!TrySearch(searched, places.Slice(done, count), destination, marks))
                return false;
            done += count;
        }

        return true;
    }

    public void Dispose()
    {
        _dense.Dispose();
        _filling.Dispose();
        _passing.Dispose();
    }

    /// <summary>How many of the first values are read together: at least one, however large it is.</summary>
    internal static int GroupLength(ReadOnlySpan<ValuePlace> places, int keysMax)
    {
        var bytes = (long)places[0].Length;
        var count = 1;
        while (count < Math.Min(places.Length, keysMax) && bytes + places[count].Length <= GroupBytesMax)
            bytes += places[count++].Length;
        return count;
    }

    /// <summary>Reads the first keys for as long as they lie close together, and returns their number.</summary>
    private int Scan(
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination,
        DeletionMarks marks
    )
    {
        var keyLength = keys.Length / places.Length;
        // Only revisions are scanned: in both layouts, they are all in one family.
        var areRevisions = RevisionKey.IsInTable(keys) && RevisionKey.IsInTable(keys[^keyLength..]);
        if (!areRevisions || !DenseReads.IsWorthTrying(keys, places.Length))
            return 0;
        var before = PageCache.ReadsOfThread();
        var count = _dense.Read(database.Values, keys, places, destination, marks);
        NoteDiskReadsSince(before);
        return count;
    }

    private bool TrySearch(
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination,
        DeletionMarks marks
    )
    {
        while (!places.IsEmpty)
        {
            if (_isCold)
                return TryReadOverlapped(keys, places, destination, marks);
            var keyLength = keys.Length / places.Length;
            var family = database.FamilyOf(keys[..keyLength]);
            var countMax = GroupLength(places, _keysMax);
            var count = 0;
            for (; count < countMax; count++)
            {
                var key = keys.Slice(count * keyLength, keyLength);
                if (marks.Contains(key))
                    return false;
                if (database.FamilyOf(key) != family)
                    break;
            }

            var keyBytes = keyLength * count;
            if (!TryReadGroup(family, keys[..keyBytes], places[..count], destination))
                return false;
            keys = keys[keyBytes..];
            places = places[count..];
        }

        return true;
    }

    private unsafe bool TryReadOverlapped(
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination,
        DeletionMarks marks
    )
    {
        _isCold = false;
        // Other threads cannot use spans. They get copies of the small ones, and the address of the destination.
        var sharedKeys = keys.ToArray();
        var sharedPlaces = places.ToArray();
        var keyLength = keys.Length / places.Length;
        var destinationLength = destination.Length;
        var hasAll = true;
        fixed (byte* pinned = destination)
        {
            var address = pinned;
            _threads.Run(places.Length, index => ReadOne(index, new Span<byte>(address, destinationLength)));
        }

        return hasAll;

        void ReadOne(int index, Span<byte> buffer)
        {
            var key = sharedKeys.AsSpan(index * keyLength, keyLength);
            if (marks.Contains(key) || !TryReadGroup(database.FamilyOf(key), key, [sharedPlaces[index]], buffer))
                hasAll = false;
        }
    }

    private bool TryReadGroup(
        ColumnFamily family,
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination
    )
    {
        var read = Interlocked.Increment(ref _groups) % GroupsPerFill == 0 ? _filling : _passing;
        var before = PageCache.ReadsOfThread();
        var hasAll = family.TryGetMany(read, keys, places, destination);
        NoteDiskReadsSince(before);
        return hasAll;
    }

    private void NoteDiskReadsSince(ThreadReads before)
    {
        if (!PageCache.ReadsOfThread().HasWaitedForDiskSince(before))
            return;
        _isCold = true;
        options.ListReadDisk?.Invoke();
    }
}
