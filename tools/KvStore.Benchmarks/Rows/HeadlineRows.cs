using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>
/// A cluster as it is usually run: three members with mutual TLS, and values as large as the objects of Kubernetes.
/// </summary>
internal static class HeadlineRows
{
    private const string Method =
        "Each row has new clusters with 20,000 keys of 4 KiB, which were written twice in random order, and compacted. "
        + "Beside each load, a client overwrites up to 50 of those keys a second, and compacts every 10 s. "
        + "Clients connect to all members, and a single client to the leader. "
        + "Each measured writer repeats one random value, which favours KvStore, because only KvStore compresses its files. "
        + "As in Kubernetes, each page of a list has the count of the remaining keys, which costs etcd more than KvStore. "
        + "The ranges read the same pages, but name the end of each, so nothing is counted. "
        + "The second table repeats each load at half of the slower server's rate. A call's time counts from when it was due, "
        + "and an event's from when its write was sent.";

    private static readonly KeySpace _objects = new()
    {
        Prefix = "objects/",
        Count = 20_000,
        ValueBytes = 4096,
    };

    /// <summary>These keys are few, because a client's first transaction on each key only reads it.</summary>
    private static readonly KeySpace _busy = _objects with { Prefix = "busy/", Count = 1000 };

    private static readonly KeySpace _small = _objects with { Prefix = "small/", ValueBytes = 256 };

    public static RowGroup All()
    {
        var options = ClusterLoad.Options;
        Row[] rows =
        [
            Calls("put of 256 B", clients: 200, _ => new PutWorkload(_small, options)),
            Calls("compare and put of 4 KiB", clients: 200, plan => new TxnWorkload(_busy, plan, options)),
            Calls("put of 4 KiB", clients: 1, _ => new PutWorkload(_objects, options)),
            Calls("get of 4 KiB", clients: 200, _ => new RangeWorkload(_objects, options, isSerializable: false)),
            Calls("list in pages of 500 keys", clients: 6, _ => new PagedWorkload(_objects, pageKeys: 500)),
            Calls("range of 500 keys", clients: 6, _ => new PagedWorkload(_objects, pageKeys: 500, namesEnds: true)),
            BesideUse("events of 4 KiB, 20 watchers and 20 writers", static run =>
                ClusterLoad.EventsAsync(run, _busy, watchers: 20, writers: 20)
            ),
        ];
        return new RowGroup("Three members with mutual TLS", Members: 3, ClusterLifetime.Row, rows)
        {
            Method = Method,
            UsesTls = true,
            PinsFiles = true,
            HasFixedRates = true,
            PrepareAsync = static cluster => StoreAging.FillAsync(cluster, _objects, overwrittenShare: 1),
        };
    }

    private static Row Calls(string work, int clients, Func<LoadPlan, IWorkload> load)
    {
        var name = clients == 1 ? $"{work}, 1 client" : $"{work}, {clients} clients";
        return BesideUse(name, run => ClusterLoad.RateAsync(run, load, clients));
    }

    private static Row BesideUse(string name, Func<RowRun, Task<Measurement>> measure) =>
        new(name, Unit.PerSecond, run => StoreAging.BesideUseAsync(run, _objects, () => measure(run)));
}
