using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>A million keys of 1 KB: a gigabyte, of which clients read large parts.</summary>
internal static class WideRows
{
    /// <summary>The client's page size, equal to kube-apiserver's largest page.</summary>
    private const int PageKeys = 10_000;

    /// <summary>By how much a large read may raise a server's memory: the answer must not be held as a whole.</summary>
    private const double GrowthMegabytesMax = 64;

    private static readonly KeySpace Keys = new() { Prefix = "wide/", Count = 1_000_000, ValueBytes = 1024 };

    public static RowGroup All() => new("A gigabyte", Members: 1, ClusterLifetime.Group,
    [
        new Row("range of 10,000 of 1,000,000 keys of 1 KB, 1 client", Unit.PerSecond, run => TenThousandAsync(run, FirstPage))
        {
            Targets = Targets,
            Note = "a limit of 10,000, so the answer counts all",
        },
        new Row("range of just 10,000 keys of 1 KB, 1 client", Unit.PerSecond, run => TenThousandAsync(run, JustThose)) { Note = "a range that has no more" },
        new Row("1 GB as a stream", Unit.MegabytesPerSecond, StreamAsync)
        {
            Targets = Targets,
            Note = "RangeStream; etcd 3.5 has none: pages of 10,000 keys, each of which asks for all the rest, as those of kube-apiserver do, so that etcd counts it",
        },
    ])
    {
        PrepareAsync = cluster => cluster.FillInBatchesAsync(Keys),
    };

    private static IReadOnlyList<Target> Targets => [Target.AtLeast(Aspect.Ratio, 5, Bottleneck.Copies), Target.AtMost(Aspect.Growth, GrowthMegabytesMax, Bottleneck.Buffers)];

    private static RangeRequest FirstPage => LargeRows.List(Keys, limit: PageKeys);

    private static RangeRequest JustThose => new() { Key = Keys.Key(500_000), RangeEnd = Keys.Key(500_000 + PageKeys) };

    private static async Task<Measurement> TenThousandAsync(RowRun run, RangeRequest request)
    {
        var growth = new GrowthMeter(run.Cluster);
        var found = await ClusterLoad.RateAsync(run, _ => new ListWorkload("list", request, ClusterLoad.Options), clients: 1, connections: 1).ConfigureAwait(false);
        return found with { GrowthMegabytes = growth.Megabytes() };
    }

    private static async Task<Measurement> StreamAsync(RowRun run)
    {
        return run.Cluster.IsEtcd
            ? await ClusterLoad.VolumeAsync(run, new PagedWorkload(Keys, PageKeys, ClusterLoad.Options), calls: 1).ConfigureAwait(false)
            : await ClusterLoad.VolumeAsync(run, new RangeStreamWorkload(LargeRows.List(Keys), ClusterLoad.Options), calls: 1).ConfigureAwait(false);
    }
}
