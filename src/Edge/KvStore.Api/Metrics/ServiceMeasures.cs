using System.Collections.Concurrent;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>Durations and counts that the services measure. Thread-safe.</summary>
internal sealed class ServiceMeasures(LoadRefusals refusals)
{
    private static readonly double[] _sendSeconds = Histogram.Exponential(0.001, 2, 14);

    private readonly ConcurrentDictionary<string, long> _promotionFailures = new(StringComparer.Ordinal);
    private long _defragmenting;
    private long _reads;
    private long _readTxns;

    /// <summary>Ranges and comparisons that were answered without the log.</summary>
    public long Reads => Interlocked.Read(ref _reads);

    /// <summary>Read-only transactions with more than one range or comparison.</summary>
    public long ReadTxns => Interlocked.Read(ref _readTxns);

    public Histogram Hash { get; } = new(MetricTable.MvccHashDurationSeconds, Histogram.Exponential(0.01, 2, 15));

    public Histogram HashOfRevision { get; } =
        new(MetricTable.MvccHashRevDurationSeconds, Histogram.Exponential(0.01, 2, 15));

    public Histogram Snapshot { get; } =
        new(MetricTable.DiskBackendSnapshotDurationSeconds, Histogram.Exponential(0.01, 2, 17));

    /// <summary>Time to send a response with events to a watcher. The next histogram has the time per event.</summary>
    public Histogram SendEvents { get; } = new(MetricTable.ServerWatchSendLoopWatchStreamDurationSeconds, _sendSeconds);

    public Histogram SendEachEvent { get; } =
        new(MetricTable.ServerWatchSendLoopWatchStreamDurationPerEventSeconds, _sendSeconds);

    /// <summary>Time to send a response about the watcher itself: created, cancelled or refused.</summary>
    public Histogram SendControl { get; } =
        new(MetricTable.ServerWatchSendLoopControlStreamDurationSeconds, _sendSeconds);

    public Histogram SendProgress { get; } = new(MetricTable.ServerWatchSendLoopProgressDurationSeconds, _sendSeconds);

    private Histogram Defragment { get; } =
        new(MetricTable.DiskBackendDefragDurationSeconds, Histogram.Exponential(0.1, 2, 13));

    /// <summary>Counts the ranges and comparisons of one request.</summary>
    public void OnRead(int reads)
    {
        Interlocked.Add(ref _reads, reads);
        if (reads > 1)
            Interlocked.Increment(ref _readTxns);
    }

    public void BeginDefragment() => Interlocked.Increment(ref _defragmenting);

    public void EndDefragment(TimeSpan took)
    {
        Interlocked.Decrement(ref _defragmenting);
        Defragment.Observe(took);
    }

    /// <summary>As in etcd, asking a member that is not the leader does not count as a failed promotion.</summary>
    public void OnPromotionRefused(EtcdError error)
    {
        if (error != EtcdErrors.NotLeader)
            _promotionFailures.AddOrUpdate(error.Text, 1, static (_, count) => count + 1);
    }

    public void WriteTo(PrometheusText text)
    {
        refusals.WriteTo(text);
        text.Only(MetricTable.DiskDefragInflight, Interlocked.Read(ref _defragmenting));
        foreach (
            var histogram in new[]
            {
                Hash,
                HashOfRevision,
                Snapshot,
                Defragment,
                SendEvents,
                SendEachEvent,
                SendControl,
                SendProgress,
            }
        )
            histogram.WriteFamilyTo(text);
        text.Family(MetricTable.ServerLearnerPromoteFailures);
        foreach (
            var (reason, count) in _promotionFailures.ToArray().OrderBy(entry => entry.Key, StringComparer.Ordinal)
        )
            text.Sample(PrometheusText.Label("Reason", reason), count);
    }
}

/// <summary>Counts the results of the health checks, by path and check. Thread-safe.</summary>
internal sealed class HealthCounts
{
    private readonly ConcurrentDictionary<(string Type, string Name), CheckCount> _checks = new();
    private long _healthy;
    private long _unhealthy;

    public void OnHealth(bool isHealthy) => Interlocked.Increment(ref isHealthy ? ref _healthy : ref _unhealthy);

    public void OnCheck(string type, string name, bool isHealthy) =>
        _checks.GetOrAdd((type, name), static _ => new CheckCount()).On(isHealthy);

    public void WriteTo(PrometheusText text)
    {
        text.Only(MetricTable.ServerHealthSuccess, Interlocked.Read(ref _healthy));
        text.Only(MetricTable.ServerHealthFailures, Interlocked.Read(ref _unhealthy));
        var checks = _checks.ToArray().OrderBy(check => check.Key).ToArray();
        text.Family(MetricTable.ServerHealthcheck);
        foreach (var ((type, name), check) in checks)
            text.Sample($"name=\"{name}\",type=\"{type}\"", check.IsHealthy ? 1 : 0);
        text.Family(MetricTable.ServerHealthchecksTotal);
        foreach (var ((type, name), check) in checks)
        {
            text.Sample($"name=\"{name}\",status=\"success\",type=\"{type}\"", check.Healthy);
            text.Sample($"name=\"{name}\",status=\"error\",type=\"{type}\"", check.Unhealthy);
        }
    }

    private sealed class CheckCount
    {
        private long _healthy;
        private long _unhealthy;
        private volatile bool _isHealthy;

        public long Healthy => Interlocked.Read(ref _healthy);

        public long Unhealthy => Interlocked.Read(ref _unhealthy);

        public bool IsHealthy => _isHealthy;

        public void On(bool isHealthy)
        {
            Interlocked.Increment(ref isHealthy ? ref _healthy : ref _unhealthy);
            _isHealthy = isHealthy;
        }
    }
}
