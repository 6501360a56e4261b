using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

public sealed class BackgroundWorkTests : IDisposable
{
    private const int TableBytes = 512 << 10;
    private const int ValueBytes = 8 << 10;

    private readonly ScratchDirectory _scratch = new();
    private readonly Random _chance = new(1);
    private long _revision;

    public void Dispose() => _scratch.Dispose();

    /// <summary>
    /// In the unified layout, each merge also rewrites the file that has both the last revisions and the first rows of
    /// the key table; files as large as the memory tables would give 2.0. All sizes are a sixty-fourth of a member's.
    /// </summary>
    [Theory]
    [InlineData(StoreLayout.Unified, 0.8, 1.6)]
    [InlineData(StoreLayout.Split, 0, 0.05)]
    public async Task Merges_OfAGrowingStore_WriteLittle(StoreLayout layout, double timesMin, double timesMax)
    {
        const int Tables = 32;
        var directory = _scratch.NewPath();
        var options = new RocksStoreOptions
        {
            Layout = layout,
            FirstTableBytes = 64 << 10,
            WriteBufferBytes = 1 << 20,
            TableFileBytes = 1 << 20,
            LevelBaseBytes = 4 << 20,
        };
        using (var store = RocksOrderedStore.Open(directory, options))
        {
            for (var i = 0; i < Tables; i++)
            {
                FlushTable(store);
                await Until.TrueAsync(() => store.Backlog.BytesToMerge == 0);
            }
        }

        var log = await File.ReadAllTextAsync(Path.Combine(directory, "LOG"));
        var merges = Regex.Matches(log, "\"total_output_size\": (\\d+)");
        var merged = merges.Sum(static merge => double.Parse(merge.Groups[1].Value, CultureInfo.InvariantCulture));
        (merged / (Tables * TableBytes)).Should().BeInRange(timesMin, timesMax);
    }

    [Fact]
    public void Backlog_CountsTheFlushedTables_UntilTheyAreMerged()
    {
        using var store = RocksOrderedStore.Open(
            _scratch.NewPath(),
            new RocksStoreOptions { Layout = StoreLayout.Unified }
        );
        FlushTable(store);
        FlushTable(store);
        store.Backlog.TablesToMerge.Should().Be(2);

        store.Merge();
        store.Backlog.Should().Be(default(StoreBacklog));
    }

    [Theory]
    [InlineData(1.5, 4, null)]
    [InlineData(0, 8, 128)]
    [InlineData(0, 28, 4)]
    [InlineData(2.25, 8, 23)]
    [InlineData(3, 0, 2)]
    [InlineData(5, 100, 2)]
    public void Limit_FallsWithTheLongerBacklog(double memoryTables, int tablesToMerge, int? mebibytesPerSecond)
    {
        var limit = BacklogLimit.For(memoryTables, tablesToMerge, new WaitingTables(4, 32, 36));

        int? rounded = limit is { } bytes ? (int)Math.Round((double)bytes / (1 << 20)) : null;
        rounded.Should().Be(mebibytesPerSecond);
    }

    [Fact]
    public void Limit_DuringAMergeInASmallBudget_StaysHigh() =>
        BacklogLimit
            .For(memoryTables: 1, tablesToMerge: 5, new WaitingTables(3, 5, 6))
            .Should()
            .BeGreaterThan(64 << 20);

    [Fact]
    public void Limit_AfterARestart_DoesNotWaitForMergesThatHaveNotBegun()
    {
        var directory = _scratch.NewPath();
        using (var earlier = RocksOrderedStore.Open(directory, new RocksStoreOptions()))
        {
            for (var i = 0; i < 3; i++)
                FlushTable(earlier);
        }

        using var store = RocksOrderedStore.Open(directory, new RocksStoreOptions { WaitingTablesMax = 4 });

        store.Backlog.TablesToMerge.Should().Be(3, "a merge is due at two");
        store.BytesPerSecondMax.Should().BeNull();
    }

    [Theory]
    [InlineData("MB/s\nCumulative stall: 00:00:0.000 H:M:S, 0.0 percent\n", 0)]
    [InlineData("MB/s\nCumulative stall: 100:01:2.500 H:M:S, 9.0 percent\nInterval stall: 00:00:1.000", 360_062.5)]
    [InlineData("Cumulative stall: long", 0)]
    [InlineData("", 0)]
    public void StallTime_IsReadFromTheStatistics(string statistics, double seconds) =>
        BacklogProperties.StallOf(statistics).Should().Be(TimeSpan.FromSeconds(seconds));

    private void FlushTable(RocksOrderedStore store)
    {
        var batch = new StoreBatch();
        var value = new byte[ValueBytes];
        while (batch.Length < TableBytes)
        {
            _revision++;
            _chance.NextBytes(value);
            batch.Put(Encoding.ASCII.GetBytes($"R{_revision:D8}"), value);
            batch.Put(Encoding.ASCII.GetBytes($"k{_chance.Next():D10}"), []);
        }

        store.Write(batch);
        store.Flush();
    }
}
