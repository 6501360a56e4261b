using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol.Settings;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The quota and the automatic compaction that this member follows: the cluster's values, or else its flags.
/// Thread-safe, except for <see cref="OnTick"/>.
/// </summary>
public sealed class SettingsInForce(IKvNode node, ApiOptions options)
{
    private SettingTable _seen = SettingTable.Empty;
    private volatile RetentionSpan _span = new(options.AutoCompaction);

    public Quota Quota => QuotaOf(node.Applied.Settings);

    public CompactionRetention Retention => RetentionOf(node.Applied.Settings);

    /// <summary>The <see cref="Retention"/> at the last tick.</summary>
    internal RetentionSpan Span => _span;

    internal Quota FlagQuota { get; } = Quota.Of(options.QuotaBytes);

    internal Quota QuotaOf(SettingTable table) => table.QuotaBytes is { } bytes ? Quota.Of(bytes) : FlagQuota;

    internal EffectiveSettings ToMessage()
    {
        var table = node.Applied.Settings;
        return new EffectiveSettings
        {
            QuotaBytes = QuotaOf(table).LimitBytes,
            AutoCompaction = RetentionOf(table).ToMessage(),
            IsQuotaOfCluster = table.QuotaBytes is not null,
            IsAutoCompactionOfCluster = table.AutoCompaction is not null,
        };
    }

    /// <summary>Logs each change, and at the start the values that override a flag.</summary>
    internal void OnTick()
    {
        var table = node.Applied.Settings;
        if (table.QuotaBytes != _seen.QuotaBytes)
            LogQuota(table);
        if (table.AutoCompaction != _seen.AutoCompaction)
        {
            LogRetention(table);
            Interlocked.Exchange(ref _span, new RetentionSpan(RetentionOf(table))).End.SetResult();
        }

        _seen = table;
    }

    private static object Shown(CompactionRetention retention) =>
        retention.Revisions > 0 ? retention.Revisions : retention.Time;

    private CompactionRetention RetentionOf(SettingTable table) => table.AutoCompaction ?? options.AutoCompaction;

    private void LogQuota(SettingTable table) =>
        options.Logger.Info(
            table.QuotaBytes is null
                ? "the cluster has no quota any more; this member follows its flag"
                : "the cluster's quota overrides this member's flag",
            ("quota-size-bytes", QuotaOf(table).LimitBytes),
            ("quota-backend-bytes", FlagQuota.LimitBytes)
        );

    private void LogRetention(SettingTable table) =>
        options.Logger.Info(
            table.AutoCompaction is null
                ? "the cluster has no automatic compaction any more; this member follows its flags"
                : "the cluster's automatic compaction overrides this member's flags",
            ("retention", Shown(RetentionOf(table))),
            ("auto-compaction-retention", Shown(options.AutoCompaction))
        );
}

/// <summary>A retention, and a signal for the moment at which another one takes its place.</summary>
internal sealed record RetentionSpan(CompactionRetention Retention)
{
    public TaskCompletionSource End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
}
