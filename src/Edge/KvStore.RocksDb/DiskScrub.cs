using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Implements <see cref="IOrderedStore.Scrub"/>. The open store may have sound copies of damaged blocks, in its own
/// cache or in the system's. So each step opens the files a second time, for direct reads, as a start would find them.
/// That also checks the manifest, the indexes, and the values that are deleted but still stored. One thread at a time.
/// </summary>
/// <remarks>A position is the number of a column family (1 byte), and then a key.</remarks>
/// <param name="live">The database that changes the files, or null if they are only read.</param>
/// <param name="directory">The store's directory.</param>
internal sealed class DiskScrub(DatabaseHandle? live, string directory)
{
    /// <summary>Other requests to the disk wait behind one read at most, which takes 2 ms at 125 MB/s.</summary>
    private const int ReadBytes = 256 << 10;

    /// <summary>With few open files, RocksDB opens only the tables that the step reads.</summary>
    private static readonly RocksStoreOptions _options = new()
    {
        Compression = RocksCompression.None,
        BlockCacheBytes = 1 << 20,
        OpenFilesMax = 20,
    };

    private bool _readsDirectly = true;

    public byte[]? Read(FamilySizes sizes, ReadOnlySpan<byte> position, long bytesMax)
    {
        // A merge must not delete a file that the second database has just found in the manifest.
        live?.PauseDeletions();
        try
        {
            return ReadFiles(sizes, position, bytesMax);
        }
        catch (StorageException refused) when (_readsDirectly && ErrorString.IsOfInvalidArgument(refused))
        {
            // The file system has no direct reads, so the scrub gets what the page cache has.
            _readsDirectly = false;
            return ReadFiles(sizes, position, bytesMax);
        }
        finally
        {
            live?.ResumeDeletions();
        }
    }

    private byte[]? ReadFiles(FamilySizes sizes, ReadOnlySpan<byte> position, long bytesMax)
    {
        using var database = Open(sizes);
        using var reads = new ReadOptionsHandle(upperBoundExclusive: [], fillCache: false, ReadBytes);
        var from = position.IsEmpty ? [] : position[1..];
        var bytes = 0L;
        for (var family = position.IsEmpty ? 0 : position[0]; family < database.Families.Length; family++)
        {
            using var scan = new RocksScan(
                IteratorHandle.Open(database.Families[family], reads),
                from,
                readFailed: null
            );
            for (; scan.MoveNext(); bytes += scan.Key.Length + scan.Value.Length)
            {
                if (bytes >= bytesMax)
                    return [(byte)family, .. scan.Key];
            }

            from = [];
        }

        return null;
    }

    private DatabaseHandle Open(FamilySizes sizes)
    {
        StoreDirectory.EvictManifest(directory);
        StoreDirectory.Prepare(directory);
        using var native = new OpenOptions(_options, sizes, fileCount: 1);
        RocksDbNative.rocksdb_options_set_use_direct_reads(native.OfDatabase, _readsDirectly ? (byte)1 : (byte)0);
        return DatabaseHandle.Open(native, directory, isReadOnly: true);
    }
}
