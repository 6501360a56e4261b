using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>A million keys: loaded, opened again, overwritten and compacted; and read.</summary>
internal static class LargeRows
{
    private const int KeyCount = 1_000_000;

    private const string Method = "One member without TLS. In each round, a new server does all rows in order.";

    /// <summary>The client's page size, equal to kube-apiserver's largest page.</summary>
    private const int PageKeys = 10_000;

    /// <summary>Enough for the 99th percentile of what a load without a burden takes.</summary>
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(3);

    /// <summary>Beside a compaction and a defragmentation, which end it: etcd takes 35 s for them.</summary>
    private static readonly TimeSpan BurdenedTimeMax = TimeSpan.FromMinutes(1);

    private static readonly KeySpace Keys = new() { Prefix = "large/", Count = KeyCount };

    /// <summary>In the order of a store's life.</summary>
    public static RowGroup All() =>
        new(
            "A million keys",
            Members: 1,
            ClusterLifetime.Round,
            [
                Loading with
                {
                    Targets = [Target.AtMost(Aspect.PeakRatio, 0.6)],
                },
                Start("start until it answers") with
                {
                    Targets =
                    [
                        Target.AtMost(Aspect.Ratio, 0.3, Bottleneck.Loading),
                        Target.AtMost(Aspect.PeakRatio, 0.6),
                    ],
                },
                Pages with
                {
                    Targets = [Target.AtMost(Aspect.Figure, 5)],
                },
                new Row("all of them with RangeStream", Unit.MegabytesPerSecond, StreamAsync)
                {
                    NeedsRangeStream = true,
                    Targets = [Target.AtMost(Aspect.Growth, 64, Bottleneck.Buffers)],
                    Note = "one stream, as kube-apiserver 1.37 fills its cache; etcd lacks this call before 3.7",
                },
                new Row("all of them in pages of 10,000", Unit.MegabytesPerSecond, PagesAsync)
                {
                    Targets = [Target.AtLeast(Aspect.Ratio, 5, Bottleneck.Lists)],
                    Note = "at one revision, as kube-apiserver lists without RangeStream",
                },
                new Row(
                    "put while 1,000,000 revisions are compacted and the store is defragmented: 99th percentile against idle",
                    Unit.Times,
                    CompactAsync
                )
                {
                    Targets = [Target.AtMost(Aspect.Figure, 1.2, Bottleneck.Merging)],
                    Note = "1,000 puts a second, until a second after both calls have returned",
                },
            ]
        )
        {
            Method = Method,
        };

    /// <summary>For the comparison with an earlier release.</summary>
    public static RowGroup LargeStore() =>
        new(
            "A large store",
            Members: 1,
            ClusterLifetime.Round,
            [
                Loading,
                Start("start until it answers"),
                Many(
                    "range of one key at random, 200 clients",
                    new RangeWorkload(Keys, ClusterLoad.Options, isSerializable: false)
                ),
                Pages,
                Many("put of one key at random, 200 clients", new PutWorkload(Keys, ClusterLoad.Options)),
            ]
        )
        {
            Method = Method,
        };

    private static Row Loading =>
        new("loading 1,000,000 keys of 256 B, 100 in a transaction", Unit.Milliseconds, async run =>
            new Measurement { Figure = (await run.Cluster.FillInBatchesAsync(Keys)).TotalMilliseconds }.WithPeaksOf(
                run.Cluster
            )
        );

    private static Row Pages =>
        new("a page of 500 keys, with the count of all", Unit.Milliseconds, run =>
            ClusterLoad.LatencyAsync(
                run,
                _ => new ListWorkload("list", List(Keys, limit: 500), ClusterLoad.Options),
                50,
                clients: 1,
                connections: 1
            )
        );

    private static Row Many(string name, IWorkload load) =>
        new(name, Unit.PerSecond, run => ClusterLoad.RateAsync(run, _ => load, clients: 200, connections: 20));

    private static Task<Measurement> StreamAsync(RowRun run) =>
        ClusterLoad.VolumeAsync(run, new RangeStreamWorkload(List(Keys), ClusterLoad.Options), calls: 1);

    private static Task<Measurement> PagesAsync(RowRun run) =>
        ClusterLoad.VolumeAsync(run, new PagedWorkload(Keys, PageKeys, ClusterLoad.Options), calls: 1);

    /// <summary>Ends the servers in order and starts them on what they hold.</summary>
    internal static Row Start(string name, bool isCold = false) =>
        new(name, Unit.Milliseconds, async run =>
            new Measurement { Figure = (await run.Cluster.RestartAsync(isCold)).TotalMilliseconds }.WithPeaksOf(
                run.Cluster
            )
        );

    private static async Task<Measurement> CompactAsync(RowRun run)
    {
        const double Rate = 1000;
        // Every key once more: so many revisions are garbage.
        await run.Cluster.FillInBatchesAsync(Keys);
        await run.Cluster.SettleAsync();
        var (idle, _) = await ClusterLoad.RunAsync(
            run with
            {
                Options = run.Options with { Duration = IdleTime },
            },
            Puts,
            20,
            4,
            Rate
        );
        using var channels = new Channels(run.Cluster, connections: 1, members: 1);
        using var over = new CancellationTokenSource();
        var work = CompactAndDefragmentAsync(channels, over);
        var (busy, cpu) = await ClusterLoad.RunAsync(
            run with
            {
                Options = run.Options with { WarmUp = TimeSpan.Zero, Duration = BurdenedTimeMax },
            },
            Puts,
            20,
            4,
            Rate,
            ending: over.Token
        );
        if (!over.IsCancellationRequested)
            throw new TimeoutException("the compaction was not over when the load beside it was");
        await work;
        return ClusterLoad.Of(busy, busy.Latency.Micros(99) / Math.Max(1, idle.Latency.Micros(99)), cpu, run);
    }

    private static async Task CompactAndDefragmentAsync(Channels channels, CancellationTokenSource over)
    {
        var channel = channels.All[0];
        try
        {
            var head = await channel.UnaryAsync(
                "/etcdserverpb.KV/Range",
                new RangeRequest { Key = Keys.Key(0) },
                RangeResponse.Parser,
                ClusterLoad.Options
            );
            await channel.UnaryAsync(
                "/etcdserverpb.KV/Compact",
                new CompactionRequest { Revision = head.Header.Revision, Physical = true },
                CompactionResponse.Parser,
                ClusterLoad.Options
            );
            await channel.UnaryAsync(
                "/etcdserverpb.Maintenance/Defragment",
                new DefragmentRequest(),
                DefragmentResponse.Parser,
                ClusterLoad.Options
            );
            // Let the calls that compaction and defragmentation delayed finish, so that they are counted.
            await Task.Delay(TimeSpan.FromSeconds(1));
        }
        finally
        {
            await over.CancelAsync();
        }
    }

    private static PutWorkload Puts(LoadPlan plan) => new(Keys, ClusterLoad.Options);

    private static RangeRequest List(KeySpace keys, long limit = 0) =>
        new()
        {
            Key = ByteString.CopyFromUtf8(keys.Prefix),
            RangeEnd = keys.End,
            Limit = limit,
        };
}
