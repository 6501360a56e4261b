using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// Tests the manual RocksDB compaction (merge) behind Defragment, which shrinks the files to their live data while the
/// store is in use.
/// </summary>
public sealed class RocksOrderedStoreMergeTests : IDisposable
{
    private const int ValueBytes = 200_000;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void Merge_AfterRemovals_GivesTheirSpaceBackBeforeItReturns()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions());
        Fill(store, 40);
        store.Flush();
        TableBytes(directory).Should().BeGreaterThan(39 * ValueBytes);
        var removal = new StoreBatch();
        for (byte i = 1; i < 40; i++)
            removal.Delete([i]);
        store.Write(removal);

        store.Merge();

        TableBytes(directory).Should().BeInRange(ValueBytes, 2 * ValueBytes);
        store.Sizes.TotalBytes.Should().BeInRange(ValueBytes, 2 * ValueBytes);
        Keys(store).Should().Equal(0);
    }

    /// <summary>One thread writes and reads while another thread merges continuously.</summary>
    [Fact]
    public async Task Merge_WhileTheStoreIsWritten_KeepsEverything()
    {
        using var store = RocksOrderedStore.Open(_scratch.NewPath(), RocksOrderedStoreContractTests.Small);
        using var written = new CancellationTokenSource();
        var merging = Task.Factory.StartNew(
            () =>
            {
                var merges = 0;
                for (; !written.IsCancellationRequested || merges == 0; merges++)
                    store.Merge();
            },
            TaskCreationOptions.LongRunning
        );
        var batch = new StoreBatch();
        for (var i = 0; i < 2000; i++)
        {
            batch.Clear();
            batch.Put(BitConverter.GetBytes(i % 100), new byte[1000]);
            batch.Put("last"u8, BitConverter.GetBytes(i));
            store.Write(batch);
            var last = new ByteWriter();
            store.TryGet("last"u8, last).Should().BeTrue();
            BitConverter.ToInt32(last.WrittenSpan).Should().Be(i);
        }

        await written.CancelAsync();
        await merging;
        Keys(store).Count.Should().Be(101);
    }

    /// <summary>
    /// Closing the store aborts a merge, so that a member stops promptly and can reopen the store after a restart.
    /// </summary>
    [Fact]
    public async Task Merge_StoreIsClosedMeanwhile_Ends()
    {
        var directory = _scratch.NewPath();
        var store = RocksOrderedStore.Open(directory, RocksOrderedStoreContractTests.Small);
        Fill(store, 40);
        var begun = new TaskCompletionSource();
        var merging = Task.Factory.StartNew(
            () =>
            {
                while (true)
                {
                    begun.TrySetResult();
                    store.Merge();
                }
            },
            TaskCreationOptions.LongRunning
        );
        await begun.Task;
        store.Dispose();
        using var reopened = RocksOrderedStore.Open(directory, RocksOrderedStoreContractTests.Small);
        await Awaiting(() => merging).Should().ThrowExactlyAsync<ObjectDisposedException>();
        Keys(reopened).Count.Should().Be(40);
    }

    /// <summary>
    /// A merge of RocksDB's files that filled the disk would leave no space for the write-ahead log, which would stop
    /// the member.
    /// </summary>
    [Fact]
    public void Merge_WithoutSpaceForACopy_IsRefusedAndChangesNothing()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { FreeBytes = _ => 39 * ValueBytes });
        Fill(store, 40);
        store.Flush();
        var before = Directory.GetFiles(directory, "*.sst");
        Invoking(store.Merge)
            .Should()
            .ThrowExactly<StorageException>()
            .Which.Failure.Should()
            .Be(StorageFailure.NoSpace);
        Directory.GetFiles(directory, "*.sst").Should().Equal(before);
        Keys(store).Count.Should().Be(40);
    }

    [Fact]
    public void Merge_ThatMeetsADamagedFile_NamesTheCause()
    {
        var directory = _scratch.NewPath();
        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions());
        Fill(store, 10);
        store.Flush();
        var table = Directory.GetFiles(directory, "*.sst").Single();
        using (var file = File.OpenHandle(table, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
            RandomAccess.Write(file, "damage"u8, fileOffset: 10);
        // A second table with the same keys makes the merge read the first table, instead of moving it.
        Fill(store, 10);

        Invoking(store.Merge).Should().Throw<StorageException>().WithMessage($"*checksum*{Path.GetFileName(table)}*");
    }

    private static void Fill(RocksOrderedStore store, int values)
    {
        var prng = new Prng(1);
        var value = new byte[ValueBytes];
        for (var i = 0; i < values; i++)
        {
            prng.Fill(value);
            var batch = new StoreBatch();
            batch.Put([(byte)i], value);
            store.Write(batch);
        }
    }

    private static long TableBytes(string directory) =>
        Directory.GetFiles(directory, "*.sst").Sum(file => new FileInfo(file).Length);

    private static List<byte> Keys(RocksOrderedStore store)
    {
        var keys = new List<byte>();
        using var scan = store.Scan([], []);
        while (scan.MoveNext())
            keys.Add(scan.Key[0]);
        return keys;
    }
}
