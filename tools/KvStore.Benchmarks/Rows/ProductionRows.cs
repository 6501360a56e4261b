using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>
/// A cluster as it is usually run: three members with mutual TLS, and values as large as the objects of Kubernetes.
/// </summary>
internal static class ProductionRows
{
    public const int Clients = 200;
    public const int Connections = 21;

    private const int RenewalsAtOnce = 50;

    private static readonly KeySpace Objects = new()
    {
        Prefix = "objects/",
        Count = 1000,
        ValueBytes = 4096,
    };

    public static RowGroup All() =>
        new(
            "Three members with mutual TLS",
            Members: 3,
            ClusterLifetime.Row,
            [
                new Row("txn of 4 KiB, 200 clients", Unit.PerSecond, run =>
                    ManyAsync(run, plan => new TxnWorkload(Objects, plan, ClusterLoad.Options))
                )
                {
                    Targets = [Target.AtLeast(Aspect.Ratio, 1.5, Bottleneck.SharedCores)],
                    Note = "compares the mod revision and puts, as kube-apiserver does",
                },
                new Row("events of 4 KiB to 20 watchers, 20 clients write", Unit.PerSecond, WatchAsync)
                {
                    Targets = [Target.AtLeast(Aspect.Ratio, 1.5, Bottleneck.SharedCores)],
                    Note = "percentiles from the write to the delivery",
                },
                new Row("list of 500 keys of 4 KiB, 6 clients", Unit.PerSecond, run =>
                    ClusterLoad.RateAsync(run, List, clients: 6, connections: 6)
                )
                {
                    Targets = [Target.AtMost(Aspect.CpuRatio, 0.5, Bottleneck.Lists)],
                },
                new Row("put of 4 KiB, 1 client", Unit.PerSecond, run =>
                    ClusterLoad.RateAsync(run, _ => Put(Objects), clients: 1, connections: 1)
                )
                {
                    Targets = [Target.AtLeast(Aspect.Ratio, 1.3, Bottleneck.RoundTrip)],
                },
                new Row("put of 256 B, 200 clients", Unit.PerSecond, run =>
                    ManyAsync(run, _ => Put(Objects with { ValueBytes = 256 }))
                )
                {
                    Targets = [Target.AtLeast(Aspect.Ratio, 1.8, Bottleneck.SharedCores)],
                },
                new Row("keep-alives, a new stream for each, 200 clients", Unit.PerSecond, run =>
                    ManyAsync(run, _ => new RenewalWorkload(leasesOfClient: 1, keepsStream: false))
                )
                {
                    Targets = [Target.AtMost(Aspect.CpuRatio, 0.4, Bottleneck.Renewals)],
                    Note = "as etcd's load generator sends them",
                },
                new Row("keep-alives, 50 at once on each of 21 streams", Unit.PerSecond, RenewInBurstsAsync)
                {
                    Targets = [Target.AtMost(Aspect.CpuRatio, 0.4, Bottleneck.Renewals)],
                    Note = "as clients with many leases send them; percentiles of all 50",
                },
            ]
        )
        {
            UsesTls = true,
            Method =
                "Each row has new clusters, which hold 1,000 keys of 4 KiB. The clients connect to all three members; a single client connects to the leader.",
            PrepareAsync = async cluster =>
            {
                await cluster.FillAsync(Objects);
                await cluster.OverwriteAsync(Objects, 2 * Objects.Count);
            },
        };

    private static Task<Measurement> ManyAsync(RowRun run, Func<LoadPlan, IWorkload> load) =>
        ClusterLoad.RateAsync(run, load, Clients, Connections);

    private static PutWorkload Put(KeySpace keys) => new(keys, ClusterLoad.Options);

    private static ListWorkload List(LoadPlan plan) =>
        new(
            "list",
            new RangeRequest
            {
                Key = Objects.Key(0),
                RangeEnd = Objects.End,
                Limit = 500,
            },
            ClusterLoad.Options
        );

    private static async Task<Measurement> WatchAsync(RowRun run)
    {
        var (result, cpu) = await ClusterLoad.WatchAsync(
            run,
            Objects,
            watchers: 20,
            streams: 20,
            writers: 20,
            rate: null
        );
        return ClusterLoad.Of(result.Events, result.Events.PerSecond, cpu, run) with { Failures = result.Missing };
    }

    private static async Task<Measurement> RenewInBurstsAsync(RowRun run)
    {
        var bursts = await ClusterLoad.RateAsync(
            run,
            _ => new RenewalWorkload(RenewalsAtOnce, keepsStream: true),
            Connections,
            Connections
        );
        return bursts with { Figure = bursts.Figure * RenewalsAtOnce, CpuMicros = bursts.CpuMicros / RenewalsAtOnce };
    }
}
