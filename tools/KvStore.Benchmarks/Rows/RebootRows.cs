using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>What kube-apiserver waits for after its machine has booted.</summary>
internal static class RebootRows
{
    private static readonly KeySpace _objects = new()
    {
        Prefix = "objects/",
        Count = 60_000,
        ValueBytes = 4096,
    };

    public static RowGroup All() =>
        new("After a reboot", Members: 1, ClusterLifetime.Round, [Row.Timed("start and first list", StartAndListAsync)])
        {
            Method =
                "One member without TLS has a modelled cloud volume with 125 MB/s and 3,000 IOPS. Its 60,000 keys of 4 KiB were "
                + "written in random order, and a third of them were overwritten and compacted. It is stopped, and its files are "
                + "dropped from the page cache. After its start, a client lists all keys in pages of 500.",
            Volume = new VolumeModel(),
            PrepareAsync = static cluster => StoreAging.FillAsync(cluster, _objects, overwrittenShare: 1 / 3.0),
        };

    private static async Task<TimeSpan> StartAndListAsync(MeasuredCluster cluster)
    {
        var start = await cluster.RestartAsync(isCold: true);
        var list = new PagedWorkload(_objects, pageKeys: 500);
        return start + await cluster.CompleteAsync(list, clients: 1, list.Pages);
    }
}
