using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>What the store costs under a real kube-apiserver.</summary>
internal static class KubernetesRows
{
    private const string Method =
        "kube-apiserver 1.34 keeps 10,000 config maps of 4 KiB in three members with mutual TLS. "
        + "The maps were written twice in random order, and compacted. "
        + "Beside each load, a client overwrites up to 50 other keys a second, and compacts every 10 s. "
        + "kube-apiserver takes most of the machine itself, so look at CPU and memory, which are the store's alone. "
        + "The feature `ListFromCacheSnapshot` is off, so that the pages of a list come from the store.";

    private static readonly KeySpace _others = new()
    {
        Prefix = "others/",
        Count = 1000,
        ValueBytes = 4096,
    };

    public static RowGroup All()
    {
        Row[] rows =
        [
            Calls("kube-apiserver updates maps, 50 clients", clients: 50, static maps => maps.Updates),
            Calls("kube-apiserver lists in pages of 500 maps, 2 clients", clients: 2, static maps => maps.Pages),
        ];
        return new RowGroup("Kubernetes", Members: 3, ClusterLifetime.Row, rows)
        {
            Method = Method,
            UsesTls = true,
            PinsFiles = true,
            HasFixedRates = true,
            PrepareAsync = PrepareAsync,
        };
    }

    private static async Task PrepareAsync(MeasuredCluster cluster)
    {
        // The client beside the load compacts in kube-apiserver's place.
        cluster.ApiServer = await ApiServer.StartAsync(cluster, "--etcd-compaction-interval=0");
        await new ConfigMaps(cluster.ApiServer.Http).FillAsync();
        await StoreAging.FillAsync(cluster, _others, overwrittenShare: 1);
    }

    private static Row Calls(string name, int clients, Func<ConfigMaps, IWorkload> load) =>
        new(name, Unit.PerSecond, run =>
        {
            var maps = new ConfigMaps(run.Cluster.ApiServer!.Http);
            return StoreAging.BesideUseAsync(run, _others, () => ClusterLoad.RateAsync(run, _ => load(maps), clients));
        });
}
