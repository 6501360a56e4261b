using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>A million keys: loaded, opened again, overwritten and compacted; and read.</summary>
internal static class LargeRows
{
    private const int KeyCount = 1_000_000;

    /// <summary>Changes between the past revision that is read and the head: as long as a client takes to page through.</summary>
    private const int ChangesSince = 10_000;

    /// <summary>Enough for the 99th percentile of what a load without a burden takes.</summary>
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(5);

    /// <summary>Beside a compaction and a defragmentation, which end it: etcd takes 35 s for them.</summary>
    private static readonly TimeSpan BurdenedTimeMax = TimeSpan.FromMinutes(1);

    private static readonly KeySpace Keys = new() { Prefix = "large/", Count = KeyCount };

    /// <summary>The head of a fresh store, which is 1, after a transaction for each batch.</summary>
    private static readonly long LoadedRevision = 1 + new BatchPutWorkload(Keys, ClusterLoad.Options).Calls;

    /// <summary>In the order of a store's life.</summary>
    public static RowGroup Written() => new("A million keys", Members: 1, ClusterLifetime.Round,
    [
        new Row("loading 1,000,000 keys of 256 B, 100 in a transaction", Unit.Milliseconds, async run => new Measurement
        {
            Figure = (await run.Cluster.FillInBatchesAsync(Keys).ConfigureAwait(false)).TotalMilliseconds,
            PeakMegabytes = run.Cluster.PeakMemoryMegabytes(),
        }),
        Memory("memory after that"),
        Start("start until it answers") with { Targets = StartTargets },
        Memory("memory after a restart"),
        new Row("put while 1,000,000 revisions are compacted and the store is defragmented: 99th percentile against idle", Unit.Times, CompactAsync)
        {
            Targets = [Target.AtMost(Aspect.Figure, 1.2, Bottleneck.Merging)],
            Note = "1,000 puts a second, until a second after both calls have returned",
        },
    ])
    {
        RoundsMax = 2,
    };

    public static RowGroup Read() => new("Lists of a million keys", Members: 1, ClusterLifetime.Group,
    [
        Median("count of 1,000,000 keys", List(Keys, countOnly: true), msMax: 1),
        Median("a page of 500 of them, at the head", List(Keys, limit: 500), msMax: 5),
        Median("a page of 500 of them, 10,000 revisions ago", List(Keys, limit: 500, revision: LoadedRevision), msMax: 5),
    ])
    {
        PrepareAsync = async cluster =>
        {
            await cluster.FillInBatchesAsync(Keys).ConfigureAwait(false);
            await cluster.FillAsync(Keys with { Count = ChangesSince }).ConfigureAwait(false);
        },
    };

    private static Row Median(string name, RangeRequest request, double msMax) => new(name, Unit.Milliseconds,
        run => ClusterLoad.LatencyAsync(run, _ => new ListWorkload("list", request, ClusterLoad.Options), 50, clients: 1, connections: 1))
    {
        Targets = [Target.AtMost(Aspect.Figure, msMax)],
    };

    /// <summary>Of a small part of the time that etcd takes.</summary>
    internal static IReadOnlyList<Target> StartTargets => [Target.AtMost(Aspect.Ratio, 0.3, Bottleneck.Loading)];

    /// <summary>Ends the servers in order and starts them on what they hold.</summary>
    internal static Row Start(string name, bool isCold = false) => new(name, Unit.Milliseconds, async run => new Measurement
    {
        Figure = (await run.Cluster.RestartAsync(isCold).ConfigureAwait(false)).TotalMilliseconds,
        PeakMegabytes = run.Cluster.PeakMemoryMegabytes(),
    });

    private static Row Memory(string name) => new(name, Unit.Megabytes, run => Task.FromResult(new Measurement { Figure = run.Cluster.MemoryMegabytes() }))
    {
        Targets = [Target.AtMost(Aspect.Ratio, 0.6)],
    };

    private static async Task<Measurement> CompactAsync(RowRun run)
    {
        const double Rate = 1000;
        // Every key once more: so many revisions are garbage.
        await run.Cluster.FillInBatchesAsync(Keys).ConfigureAwait(false);
        await run.Cluster.SettleAsync().ConfigureAwait(false);
        var (idle, _) = await ClusterLoad.RunAsync(run with { Options = run.Options with { Duration = IdleTime } }, Puts, 20, 4, Rate).ConfigureAwait(false);
        using var channels = new Channels(run.Cluster, connections: 1, members: 1);
        using var over = new CancellationTokenSource();
        var work = CompactAndDefragmentAsync(channels, over);
        var (busy, cpu) = await ClusterLoad.RunAsync(run with { Options = run.Options with { WarmUp = TimeSpan.Zero, Duration = BurdenedTimeMax } }, Puts, 20, 4, Rate, ending: over.Token).ConfigureAwait(false);
        if (!over.IsCancellationRequested)
            throw new TimeoutException("the compaction was not over when the load beside it was");
        await work.ConfigureAwait(false);
        return ClusterLoad.Of(busy, busy.Latency.Micros(99) / Math.Max(1, idle.Latency.Micros(99)), cpu, run);
    }

    private static async Task CompactAndDefragmentAsync(Channels channels, CancellationTokenSource over)
    {
        var channel = channels.All[0];
        try
        {
            var head = await channel.UnaryAsync("/etcdserverpb.KV/Range", new RangeRequest { Key = Keys.Key(0) }, RangeResponse.Parser, ClusterLoad.Options).ConfigureAwait(false);
            await channel.UnaryAsync("/etcdserverpb.KV/Compact", new CompactionRequest { Revision = head.Header.Revision, Physical = true }, CompactionResponse.Parser, ClusterLoad.Options).ConfigureAwait(false);
            await channel.UnaryAsync("/etcdserverpb.Maintenance/Defragment", new DefragmentRequest(), DefragmentResponse.Parser, ClusterLoad.Options).ConfigureAwait(false);
            // Let the calls that compaction and defragmentation delayed finish, so that they are counted.
            await Task.Delay(TimeSpan.FromSeconds(1)).ConfigureAwait(false);
        }
        finally
        {
            await over.CancelAsync().ConfigureAwait(false);
        }
    }

    private static PutWorkload Puts(LoadPlan plan) => new(Keys, ClusterLoad.Options);

    internal static RangeRequest List(KeySpace keys, bool countOnly = false, long limit = 0, long revision = 0) => new()
    {
        Key = ByteString.CopyFromUtf8(keys.Prefix),
        RangeEnd = keys.End,
        CountOnly = countOnly,
        Limit = limit,
        Revision = revision,
    };
}
