using KvStore.Api;

namespace KvStore.Server;

/// <summary>
/// Measures how long compactions take, in total and per batch of removed versions. Written by the Apply thread, read by
/// any thread.
/// </summary>
internal sealed class CompactionTimes(TimeProvider time)
{
    // In milliseconds, as in etcd.
    private readonly Histogram _total = new(
        MetricTable.MvccDbCompactionTotalDurationMilliseconds,
        Histogram.Exponential(100, 2, 14)
    );
    private readonly Histogram _pauses = new(
        MetricTable.MvccDbCompactionPauseDurationMilliseconds,
        Histogram.Exponential(1, 2, 13)
    );

    /// <summary>Each step changes both the store and the index, so both metrics get its time.</summary>
    private readonly Histogram _indexPauses = new(
        MetricTable.MvccIndexCompactionPauseDurationMilliseconds,
        Histogram.Exponential(0.5, 2, 14)
    );

    private long _began;
    private long _stepBegan;

    public void Begin() => _began = time.GetTimestamp();

    public void BeginStep() => _stepBegan = time.GetTimestamp();

    public void EndStep()
    {
        var took = time.GetElapsedTime(_stepBegan).TotalMilliseconds;
        _pauses.Observe(took);
        _indexPauses.Observe(took);
    }

    public void End() => _total.Observe(time.GetElapsedTime(_began).TotalMilliseconds);

    public void WriteTo(PrometheusText text)
    {
        _total.WriteFamilyTo(text);
        _pauses.WriteFamilyTo(text);
        _indexPauses.WriteFamilyTo(text);
    }
}
