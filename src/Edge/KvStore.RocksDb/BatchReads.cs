using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Reads many keys with RocksDB's MultiGet, in groups of bounded size, and mostly without filling the block cache (ADR
/// 0063). Any thread.
/// </summary>
internal sealed class BatchReads(DatabaseHandle database, RocksStoreOptions options) : IDisposable
{
    /// <summary>
    /// RocksDB reads the blocks of a group into one buffer. With this many keys and <see cref="GroupBytesMax"/>, that
    /// buffer stays below the 256 KiB from which the C library takes new pages for each allocation.
    /// </summary>
    private const int GroupKeysMax = 24;

    private const int GroupBytesMax = 192 << 10;

    /// <summary>
    /// One of this many groups adds its blocks to the block cache. The other groups do not even cache a file's index
    /// or filter, and read them again until such a group comes. The number is prime, so that the turn does not always
    /// fall on the same part of a list.
    /// </summary>
    private const int GroupsPerFill = 31;

    private readonly ReadOptionsHandle _filling = new(upperBoundExclusive: [], fillCache: true, aheadBytes: 0);
    private readonly ReadOptionsHandle _passing = new(upperBoundExclusive: [], fillCache: false, aheadBytes: 0);

    // A small value may share its block with a large one, and a group holds each block twice. This limit gives a group
    // as much memory for large values as a scan, which holds one block for each waiting table.
    private readonly int _keysMax = Math.Min(GroupKeysMax, options.WaitingTablesMax / 2);
    private uint _groups;

    /// <summary>Implements <see cref="IOrderedStore.TryGetMany"/>.</summary>
    public bool TryRead(ReadOnlySpan<byte> keys, ReadOnlySpan<ValuePlace> places, Span<byte> destination)
    {
        while (!places.IsEmpty)
        {
            var count = GroupLength(places, _keysMax);
            var keyBytes = keys.Length / places.Length * count;
            var read = Interlocked.Increment(ref _groups) % GroupsPerFill == 0 ? _filling : _passing;
            if (!database.TryGetMany(read, keys[..keyBytes], places[..count], destination))
                return false;
            keys = keys[keyBytes..];
            places = places[count..];
        }

        return true;
    }

    public void Dispose()
    {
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
}
