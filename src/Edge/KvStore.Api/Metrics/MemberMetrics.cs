using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>The metrics of the member and its calls. The server adds its own metrics.</summary>
public sealed class MemberMetrics
{
    private readonly StoreFileMetrics _files;
    private readonly IKvNode _node;
    private readonly PendingCalls _calls;
    private readonly CallQueues _queues;
    private readonly GrpcServiceTable _table;
    private readonly ICallerTokens _tokens;
    private readonly HealthCounts _health;
    private readonly ServiceMeasures _measures;
    private readonly ReportedSize _size;
    private readonly LimitMetrics _limits;
    private readonly Func<long> _renewals;

    internal MemberMetrics(
        IKvNode node,
        PendingCalls calls,
        CallQueues queues,
        GrpcServiceTable table,
        ICallerTokens tokens,
        HealthCounts health,
        ServiceMeasures measures,
        ReportedSize size,
        LimitMetrics limits,
        Func<long> renewals,
        ApiOptions options
    )
    {
        _files = new StoreFileMetrics(node, options);
        _node = node;
        _calls = calls;
        _queues = queues;
        _table = table;
        _tokens = tokens;
        _health = health;
        _measures = measures;
        _size = size;
        _limits = limits;
        _renewals = renewals;
    }

    /// <summary>Reads the values that may block on the disk. Call it before <see cref="WriteTo"/>.</summary>
    public Task RefreshAsync() => _files.RefreshAsync();

    public void WriteTo(PrometheusText text)
    {
        WriteCalls(text);
        WriteServer(text);
        CatchUpMetrics.Write(text, [.. _node.Status.CatchingUp]);
        WriteStore(text);
        WriteLeases(text);
        WriteWatch(text);
        _queues.WriteTo(text);
        _limits.WriteTo(text);
        _health.WriteTo(text);
        _measures.WriteTo(text);
        text.Only("etcd_debugging_auth_revision", (long)_node.Auth.Revision.Value);
        text.Only("kvstore_auth_tokens", _tokens.Count);
    }

    private void WriteCalls(PrometheusText text)
    {
        var methods = _table
            .Counters.OrderBy(counters => counters.Method.Path, StringComparer.Ordinal)
            .Select(counters => (Labels: CallMetrics.Labels(counters.Method), Counters: counters))
            .ToList();
        text.Family("grpc_server_started_total");
        foreach (var (labels, counters) in methods)
            text.Sample("grpc_server_started_total", labels, counters.Started);
        text.Family("grpc_server_handled_total");
        foreach (var (labels, counters) in methods)
        {
            foreach (var code in Enum.GetValues<StatusCode>())
                text.Sample("grpc_server_handled_total", $"grpc_code=\"{code}\",{labels}", counters.Handled(code));
        }

        text.Family("grpc_server_msg_received_total");
        foreach (var (labels, counters) in methods)
            text.Sample("grpc_server_msg_received_total", labels, counters.MessagesReceived);
        text.Family("grpc_server_msg_sent_total");
        foreach (var (labels, counters) in methods)
            text.Sample("grpc_server_msg_sent_total", labels, counters.MessagesSent);
    }

    private void WriteServer(PrometheusText text)
    {
        var status = _node.Status;
        text.Only("etcd_server_has_leader", status.HasLeader ? 1 : 0);
        text.Only("etcd_server_is_leader", status.IsLeader ? 1 : 0);
        text.Only("etcd_server_is_learner", status.IsLearner ? 1 : 0);
        text.Only("etcd_server_id", 1, $"server_id=\"{status.Self}\"");
        text.Only("etcd_server_leader_changes_seen_total", status.Counters.LeaderChanges);
        text.Only("etcd_server_proposals_committed_total", status.CommitIndex.Value);
        text.Only("etcd_server_proposals_applied_total", status.AppliedIndex.Value);
        text.Only("etcd_server_proposals_pending", status.Counters.ProposalsHeld);
        text.Only("etcd_server_proposals_failed_total", status.Counters.ProposalsFailed + _calls.FailedCommands);
        text.Only("etcd_server_read_indexes_failed_total", status.Counters.ReadsFailed);
        text.Only("etcd_server_slow_read_indexes_total", status.Counters.ReadsTimedOut);
        text.Only("etcd_server_heartbeat_send_failures_total", status.Counters.HeartbeatsLate);
        text.Only("etcd_server_learner_promote_successes", Handled("/etcdserverpb.Cluster/MemberPromote"));
        var stall = _node.Stall;
        text.Family("kvstore_stalled_seconds");
        foreach (
            var part in Enum.GetValues<StallKind>()
                .Select(kind => stall?.Kind == kind ? stall.Value : new Stall(kind, TimeSpan.Zero))
        )
            text.Sample("kvstore_stalled_seconds", $"part=\"{part.Part}\"", part.Duration.TotalSeconds);
        text.Family("etcd_debugging_server_alarms");
        foreach (var alarm in _node.Applied.Alarms)
            text.Sample(
                "etcd_debugging_server_alarms",
                $"alarm_type=\"{AlarmNames.Of(alarm.Kind)}\",server_id=\"{alarm.Member}\"",
                1
            );
        text.Family("etcd_cluster_version");
        if (status.ClusterVersion is { Length: > 0 } version)
            text.Sample("etcd_cluster_version", $"cluster_version=\"{MajorAndMinor(version)}\"", 1);
    }

    /// <summary>Turns "3.7.0" into "3.7", because etcd's dashboards join other metrics by this label.</summary>
    private static string MajorAndMinor(string version) => string.Join('.', version.Split('.').Take(2));

    private void WriteStore(PrometheusText text)
    {
        var counts = _node.Applied.Counts;
        var writes = counts.Writes;
        text.Only("etcd_mvcc_put_total", writes.Puts);
        text.Only("etcd_mvcc_delete_total", writes.DeleteRanges);
        text.Only("etcd_mvcc_txn_total", counts.Txns + _measures.ReadTxns);
        text.Only("etcd_mvcc_range_total", counts.Reads + _measures.Reads);
        text.Only("etcd_debugging_mvcc_total_put_size_in_bytes", writes.PutBytes);
        var size = _size.Observe();
        text.Only("etcd_mvcc_db_total_size_in_bytes", size.TotalBytes);
        text.Only("etcd_mvcc_db_total_size_in_use_in_bytes", size.InUseBytes);
        _files.WriteTo(text);
        using var view = _node.OpenView();
        text.Only("etcd_mvcc_db_open_read_transactions", view.OpenViews);
        text.Only("etcd_debugging_mvcc_current_revision", view.Current.Value);
        text.Only("etcd_debugging_mvcc_compact_revision", view.Compacted.Value);
        text.Only("etcd_debugging_mvcc_keys_total", view.Count("\0"u8, "\0"u8, Revision.Zero));
    }

    private void WriteLeases(PrometheusText text)
    {
        var counts = _node.Applied.Counts;
        text.Only("etcd_debugging_lease_granted_total", counts.LeasesGranted);
        text.Only("etcd_debugging_lease_revoked_total", counts.LeasesRevoked);
        text.Only("etcd_debugging_lease_renewed_total", _renewals());
    }

    private void WriteWatch(PrometheusText text)
    {
        var watch = _node.Watch;
        text.Only("etcd_debugging_mvcc_watch_stream_total", watch.Streams);
        text.Only("etcd_debugging_mvcc_watcher_total", watch.Watchers);
        text.Only("etcd_debugging_mvcc_slow_watcher_total", watch.LaggingWatchers);
        text.Only("etcd_debugging_mvcc_pending_events_total", watch.FramesInFlight);
        text.Only("etcd_debugging_mvcc_events_total", watch.EventsSent);
    }

    private long Handled(string path) =>
        _table.Counters.Single(counters => counters.Method.Path == path).Handled(StatusCode.OK);
}
