using System.Diagnostics;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>How sorted records become table files without a memory table.</summary>
public sealed class SortedTablesTests : IDisposable
{
    private const int ValueBytes = 10_000;

    private static readonly RocksStoreOptions _options = new()
    {
        CleaningPause = Timeout.InfiniteTimeSpan,
        FirstTableBytes = 128 << 10,
        WriteBufferBytes = 1 << 20,
        TableFileBytes = 1 << 20,
    };

    private readonly ScratchDirectory _scratch = new();
    private readonly string _directory;

    public SortedTablesTests() => _directory = _scratch.NewPath();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(StoreLayout.Split)]
    [InlineData(StoreLayout.Unified)]
    public void Records_BecomeTablesOfTheLargestSize_WhichNeedNoMerge(StoreLayout layout)
    {
        using var store = RocksOrderedStore.Open(_directory, _options with { Layout = layout });

        Fill(store, from: 0, count: 1000);

        RocksOrderedStore.TableFilesIn(_directory).Count.Should().Be(10);
        Directory.GetFiles(_directory, "*.tmp").Should().BeEmpty();
        store.Backlog.Should().Be(default(StoreBacklog));
        File.ReadAllText(Path.Join(_directory, "LOG")).Should().NotContain("flush_started");
    }

    [Fact]
    public void SmallStore_GetsTablesThatAreCheapToClean()
    {
        using var store = RocksOrderedStore.Open(_directory, new RocksStoreOptions());

        Fill(store, from: 0, count: 4000);

        RocksOrderedStore.TableFilesIn(_directory).Count.Should().Be(3);
    }

    [Fact]
    public void DeletedValues_AreCleanedFromTheTables()
    {
        using var store = RocksOrderedStore.Open(_directory, _options);
        Fill(store, from: 0, count: 400);
        var batch = new StoreBatch();
        for (var revision = 0; revision < 400; revision += 2)
            batch.Delete(Key(revision));
        store.Write(batch);

        store.Merge();

        store.Marks.WordCount.Should().Be(0);
        store.Sizes.TotalBytes.Should().BeCloseTo(200 * ValueBytes, 10 * ValueBytes);
    }

    /// <summary>
    /// RocksDB takes a table over by a hard link, and a crash may come before the first name is gone.
    /// </summary>
    [Fact]
    public async Task LinkThatACrashLeft_DoesNotLetATableBeOverwritten()
    {
        using (var crashed = RocksOrderedStore.Open(_directory, _options))
            Fill(crashed, from: 0, count: 10);
        var table = Directory.GetFiles(_directory, "*.sst").Single();
        using (var link = Process.Start("ln", [table, Path.Join(_directory, "sorted.tmp")]))
            await link.WaitForExitAsync(TestContext.Current.CancellationToken);
        using var store = RocksOrderedStore.Open(_directory, _options);

        Fill(store, from: 10, count: 3);

        store.TryGet(Key(9), new ByteWriter()).Should().BeTrue();
    }

    private static byte[] Key(int revision) => OrderedStoreModel.RevisionKey((ulong)revision, sub: 0);

    private static void Fill(RocksOrderedStore store, int from, int count)
    {
        var value = new byte[ValueBytes];
        for (var revision = from; revision < from + count; revision++)
        {
            new Prng((ulong)revision).Fill(value);
            var batch = new StoreBatch();
            batch.Put(Key(revision), value);
            store.WriteSorted(batch);
        }

        store.Flush();
    }
}
