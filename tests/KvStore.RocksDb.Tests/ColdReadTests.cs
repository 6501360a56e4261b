using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

public sealed class ColdReadTests
{
    /// <summary>ZFS counts blocks from its cache, too, and a thread may also wait for a lock.</summary>
    [Theory]
    [InlineData(16, 3, false)]
    [InlineData(8, 4, false)]
    [InlineData(16, 4, true)]
    public void ReadOfTheDisk_NeedsBothBlocksAndAWait(long blocks, long waits, bool isOfDisk) =>
        new ThreadReads(blocks, waits).HasWaitedForDiskSince(new(Blocks: 8, Waits: 3)).Should().Be(isOfDisk);

    [Fact]
    public void Reads_OfOneCall_Overlap()
    {
        using var together = new Barrier(4);
        var hasMet = new bool[12];

        new ReadThreads(3).Run(hasMet.Length, index => hasMet[index] = together.SignalAndWait(Timeouts.Shorter));

        hasMet.Should().NotContain(false);
    }

    [Fact]
    public void Failure_OnAHelpingThread_ReachesTheCaller()
    {
        using var together = new Barrier(2);
        var caller = Thread.CurrentThread;
        void Read(int index)
        {
            together.SignalAndWait(Timeouts.Shorter);
            if (Thread.CurrentThread != caller)
                throw new StorageException(StorageFailure.Io, "the disk");
        }

        Invoking(() => new ReadThreads(1).Run(2, Read)).Should().Throw<StorageException>().WithMessage("the disk");
    }

    [Theory]
    [InlineData(StoreLayout.Unified)]
    [InlineData(StoreLayout.Split)]
    public async Task TryGetMany_FromTheDisk_GivesTheSameAnswers(StoreLayout layout)
    {
        const int Count = 100;
        const int ValueBytes = 10_000;
        using var scratch = new ScratchDirectory();
        var options = new RocksStoreOptions { Layout = layout, BlockCacheBytes = 0 };
        using var store = RocksOrderedStore.Open(scratch.Path, options);
        var values = new byte[Count * ValueBytes];
        new Random(1).NextBytes(values);
        var keys = Enumerable.Range(0, Count).SelectMany(Key).ToArray();
        var places = Enumerable
            .Range(0, Count)
            .Select(static i => new ValuePlace(i * ValueBytes, ValueBytes))
            .ToArray();
        var batch = new StoreBatch();
        for (var i = 0; i < Count; i++)
            batch.Put(Key(i), values.AsSpan(places[i].Start, ValueBytes));
        store.Write(batch);
        store.Flush();
        var read = new byte[values.Length];

        await CachedTables.EvictAsync(scratch.Path);
        var before = PageCache.ReadsOfThread();
        store.TryGetMany(keys, places, read).Should().BeTrue();
        PageCache.ReadsOfThread().HasWaitedForDiskSince(before).Should().BeTrue();
        read.SequenceEqual(values).Should().BeTrue();

        await CachedTables.EvictAsync(scratch.Path);
        batch.Clear();
        batch.Delete(Key(Count - 2));
        store.Write(batch);
        store.TryGetMany(keys, places, read).Should().BeFalse();
    }

    private static byte[] Key(int number) => OrderedStoreModel.RevisionKey((ulong)number, sub: 0);
}
