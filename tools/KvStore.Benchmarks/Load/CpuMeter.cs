namespace KvStore.Benchmarks;

/// <summary>The processor time that a clock counts between the begin and the end of measuring.</summary>
internal sealed class CpuMeter(Func<TimeSpan> clock)
{
    private TimeSpan _before;
    private TimeSpan _spent;

    public CpuMeter(MeasuredCluster cluster)
        : this(cluster.CpuTime) { }

    public void Note(bool begins)
    {
        if (begins)
            _before = clock();
        else
            _spent = clock() - _before;
    }

    public double MicrosFor(long operations) => _spent.TotalMicroseconds / Math.Max(operations, 1);
}
