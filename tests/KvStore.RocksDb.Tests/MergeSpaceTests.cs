using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// A merge (a manual RocksDB compaction) writes its new files before it removes the old files, while the log keeps
/// growing. It must check the free space first, because a full disk would stop the member.
/// </summary>
public sealed class MergeSpaceTests : IDisposable
{
    private const int Values = 20;
    private const int ValueBytes = 100_000;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    /// <summary>
    /// The test writes all keys twice. The second set of values is in a file that RocksDB's estimate of live data
    /// leaves out.
    /// </summary>
    [Fact]
    public void Merge_NeedsTheSizeOfAllFilesAndTheReserveOfTheLog()
    {
        var free = long.MaxValue;
        var options = new RocksStoreOptions { Layout = StoreLayout.Unified, FreeBytes = _ => free };
        using var store = RocksOrderedStore.Open(_scratch.NewPath(), options);
        Fill(store, seed: 1);
        store.Merge();
        Fill(store, seed: 2);
        store.Flush();
        var files = store.Sizes.TotalBytes;
        files.Should().BeGreaterThan(2 * Values * ValueBytes);

        free = files + options.LogReserveBytes - 1;
        Invoking(store.Merge)
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NoSpace);
        store.Sizes.TotalBytes.Should().Be(files);

        free++;
        store.Merge();
        Assert.InRange(store.Sizes.TotalBytes, Values * ValueBytes, 1.1 * Values * ValueBytes);
    }

    private static void Fill(RocksOrderedStore store, ulong seed)
    {
        var prng = new Prng(seed);
        var value = new byte[ValueBytes];
        var batch = new StoreBatch();
        for (byte i = 0; i < Values; i++)
        {
            prng.Fill(value);
            batch.Put([i], value);
        }

        store.Write(batch);
    }
}
