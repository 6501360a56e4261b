using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Publishes the effective quota and automatic compaction, and what takes the quota.</summary>
public sealed class QuotaMetrics(IKvNode node, SettingsInForce settings)
{
    /// <summary>About what a stored version has besides its key and value: lengths, revisions and a lease.</summary>
    private const int VersionOverheadBytes = 20;

    public void WriteTo(PrometheusText text)
    {
        var retention = settings.Retention;
        text.Only(MetricTable.ServerQuotaBackendBytes, settings.Quota.LimitBytes);
        text.Only(MetricTable.AutoCompactionRetentionSeconds, retention.Time.TotalSeconds);
        text.Only(MetricTable.AutoCompactionRetentionRevisions, retention.Revisions);

        var applied = node.Applied;
        using var view = node.OpenView();
        var live = view.Measure("\0"u8, "\0"u8);
        var liveBytes = Math.Min(live.Bytes + (live.Keys * VersionOverheadBytes), applied.RetainedBytes);
        text.Family(MetricTable.QuotaUsedBytes);
        text.Sample("part=\"live_keys\"", liveBytes);
        text.Sample("part=\"old_versions\"", applied.RetainedBytes - liveBytes);
        text.Sample("part=\"leases\"", applied.Leases * Quota.LeaseGrantCostBytes);
    }
}
