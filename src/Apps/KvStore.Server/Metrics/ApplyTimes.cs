using System.Collections.Concurrent;
using KvStore.Api;
using KvStore.StateMachine;

namespace KvStore.Server;

/// <summary>
/// Measures how long commands take to apply, by kind and success. Written by the Apply thread, read by any thread.
/// </summary>
internal sealed class ApplyTimes(TimeProvider time)
{
    private static readonly double[] _buckets = Histogram.Exponential(0.0001, 2, 20);

    private readonly ConcurrentDictionary<(CommandKind Kind, bool Done), Histogram> _times = new();
    private long _last;

    public void Begin() => _last = time.GetTimestamp();

    /// <summary>Records that a command was applied, and returns how long that took.</summary>
    public TimeSpan OnApplied(CommandKind kind, bool isDone)
    {
        var now = time.GetTimestamp();
        var took = time.GetElapsedTime(_last, now);
        if (kind != CommandKind.None)
            _times
                .GetOrAdd((kind, isDone), static key => new Histogram(
                    MetricTable.ServerApplyDurationSeconds,
                    _buckets,
                    $"op=\"{NameOf(key.Kind)}\",success=\"{(key.Done ? "true" : "false")}\",version=\"v3\""
                ))
                .Observe(took);
        _last = now;
        return took;
    }

    public void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.ServerApplyDurationSeconds);
        foreach (var (_, times) in _times.ToArray().OrderBy(entry => entry.Key))
            times.WriteTo(text);
    }

    /// <summary>The name of the operation in etcd's metrics.</summary>
    private static string NameOf(CommandKind kind) =>
        kind switch
        {
            CommandKind.MemberAttributes => "ClusterMemberAttrSet",
            CommandKind.ClusterVersion => "ClusterVersionSet",
            CommandKind.Downgrade => "DowngradeInfoSet",
            >= CommandKind.UserAdd and <= CommandKind.RoleRevokePermission => "Auth" + kind,
            _ => kind.ToString(),
        };
}
