namespace KvStore.Benchmarks;

/// <summary>
/// By how much a cluster's largest resident set grows from the moment this is made. Earlier peaks are forgotten.
/// </summary>
internal sealed class GrowthMeter
{
    private readonly MeasuredCluster _cluster;
    private readonly double _before;

    public GrowthMeter(MeasuredCluster cluster)
    {
        _cluster = cluster;
        _before = cluster.Memory.Resident;
        cluster.Memory.Forget();
    }

    public double Megabytes() => Math.Max(0, _cluster.Memory.ResidentPeak - _before);
}
