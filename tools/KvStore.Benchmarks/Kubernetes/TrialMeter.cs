namespace KvStore.Benchmarks;

/// <summary>Measures the members and the machine in the measured time of one trial.</summary>
internal sealed class TrialMeter(MeasuredCluster cluster, SyncProbe probe, TimeSpan duration)
{
    private Clocks _start;

    /// <summary>Null until the measured time has ended.</summary>
    public TrialCosts? Costs { get; private set; }

    public IReadOnlyList<DiskStall> Stalls => [.. probe.Timeline.Stalls(_start.Probe, _start.Probe + duration)];

    public void Note(bool begins)
    {
        var now = new Clocks(probe.Now, cluster.CpuTime(), Environment.CpuUsage.TotalTime, Machine.StolenTime());
        if (begins)
        {
            _start = now;
            cluster.Memory.Forget();
            return;
        }

        Costs = new TrialCosts(
            (now.Members - _start.Members) / duration,
            (now.Load - _start.Load) / duration,
            (now.Stolen - _start.Stolen) / duration,
            cluster.Memory.ResidentPeak,
            cluster.Memory.OwnPeak,
            cluster.DiskBytes() / KubernetesTrial.Members / (1024.0 * 1024)
        );
    }

    private readonly record struct Clocks(TimeSpan Probe, TimeSpan Members, TimeSpan Load, TimeSpan Stolen);
}

/// <summary>What the measured time of a trial cost.</summary>
/// <param name="Cores">The processor time of all members for each second.</param>
/// <param name="LoadCores">The same for the load.</param>
/// <param name="StolenCores">The same for what the host withheld from this machine.</param>
/// <param name="ResidentMegabytes">The largest resident set of a member.</param>
/// <param name="OwnMegabytes">The same without mapped files.</param>
/// <param name="DiskMegabytes">The mean data directory at the end.</param>
internal sealed record TrialCosts(
    double Cores,
    double LoadCores,
    double StolenCores,
    double ResidentMegabytes,
    double OwnMegabytes,
    double DiskMegabytes
);
