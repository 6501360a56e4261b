using static KvStore.Api.MetricKind;

namespace KvStore.Api;

/// <summary>
/// All metric families of this server. <see cref="PrometheusText"/> cannot write a family that is missing here.
/// </summary>
public static class MetricTable
{
    // csharpier-ignore - a table: one row for each metric
    public static IReadOnlyList<Metric> All { get; } =
    [
        new("grpc_server_started_total", Counter, "Calls started."),
        new("grpc_server_handled_total", Counter, "Calls finished, by status code."),
        new("grpc_server_msg_received_total", Counter, "Request messages received."),
        new("grpc_server_msg_sent_total", Counter, "Response messages sent."),
        new("grpc_server_handling_seconds", MetricKind.Histogram, "Duration of calls. Only with --metrics extensive."),

        new("etcd_server_has_leader", Gauge, "Is 1 if the member knows a leader, else 0."),
        new("etcd_server_is_leader", Gauge, "Is 1 if this member is the leader, else 0."),
        new("etcd_server_is_learner", Gauge, "Is 1 if this member is a learner, else 0."),
        new("etcd_server_id", Gauge, "Always 1; the label is the member ID."),
        new("etcd_server_version", Gauge, "Always 1; the label is the API version of this server."),
        new("etcd_server_go_version", Gauge, "Always 1; the label is the runtime version of this server."),
        new("etcd_server_leader_changes_seen_total", Counter, "New leaders seen by this member, including the first one after its start."),
        new("etcd_server_learner_promote_successes", Counter, "Learners promoted through this member."),
        new("etcd_server_proposals_committed_total", Gauge, "Entries committed."),
        new("etcd_server_proposals_applied_total", Gauge, "Entries applied."),
        new("etcd_server_proposals_pending", Gauge, "Proposals that wait for a leader."),
        new("etcd_server_proposals_failed_total", Counter, "Proposals that failed."),
        new("etcd_server_read_indexes_failed_total", Counter, "Linearizable reads that failed."),
        new("etcd_server_slow_read_indexes_total", Counter, "Linearizable reads that no majority confirmed in time."),
        new("etcd_server_heartbeat_send_failures_total", Counter, "Heartbeats that this leader sent late."),
        new("etcd_server_learner_promote_failures", Counter, "Learners that could not be promoted, by reason."),
        new("etcd_server_snapshot_apply_in_progress_total", Gauge, "Received snapshots that are not installed yet."),
        new("etcd_server_feature_enabled", Gauge, "Is 1 if the feature gate is enabled, else 0."),
        new("etcd_server_apply_duration_seconds", MetricKind.Histogram, "Time to apply a command, by type of command."),
        new("etcd_server_range_duration_seconds", MetricKind.Histogram, "Duration of range requests."),
        new("etcd_server_request_duration_seconds", MetricKind.Histogram, "Duration of calls to the KV service."),
        new("etcd_server_slow_apply_total", Counter, "Reads, commands and writes to the store that took longer than --warning-apply-duration."),
        new("etcd_server_quota_backend_bytes", Gauge, "Database size at which the NOSPACE alarm is raised; -1 for no quota."),
        new("etcd_server_client_requests_total", Counter, "Calls, by the API version that the client reports."),
        new("etcd_server_health_success", Counter, "Successful /health checks."),
        new("etcd_server_health_failures", Counter, "Failed /health checks."),
        new("etcd_server_healthcheck", Gauge, "Last result of each check of /livez and /readyz."),
        new("etcd_server_healthchecks_total", Counter, "Results of checks of /livez and /readyz."),
        new("etcd_cluster_version", Gauge, "Always 1; the label is the version that all members support."),
        new("etcd_debugging_server_alarms", Gauge, "Is 1 for each active alarm."),
        new("etcd_debugging_server_lease_expired_total", Counter, "Leases that expired."),
        new("etcd_debugging_auth_revision", Gauge, "Revision of the users and roles."),

        new("etcd_mvcc_put_total", Counter, "Keys written."),
        new("etcd_mvcc_delete_total", Counter, "Delete requests."),
        new("etcd_mvcc_txn_total", Counter, "Transactions with more than one operation."),
        new("etcd_mvcc_range_total", Counter, "Ranges and comparisons, also those in transactions."),
        new("etcd_mvcc_hash_duration_seconds", MetricKind.Histogram, "Time to hash the key space."),
        new("etcd_mvcc_hash_rev_duration_seconds", MetricKind.Histogram, "Time to hash the key space at a revision."),
        new("etcd_mvcc_db_open_read_transactions", Gauge, "Open read views of the current state, including the one for this scrape."),
        new("etcd_mvcc_db_total_size_in_bytes", Gauge, "Size of the database: every stored version of every key, before compression. The quota limits it."),
        new("etcd_mvcc_db_total_size_in_use_in_bytes", Gauge, "Same as etcd_mvcc_db_total_size_in_bytes: compaction frees space without a defragmentation."),
        new("etcd_debugging_mvcc_keys_total", Gauge, "Live keys."),
        new("etcd_debugging_mvcc_total_put_size_in_bytes", Gauge, "Bytes of keys and values written."),
        new("etcd_debugging_mvcc_current_revision", Gauge, "The current revision."),
        new("etcd_debugging_mvcc_compact_revision", Gauge, "The compacted revision."),
        new("etcd_debugging_mvcc_db_compaction_keys_total", Counter, "Key versions removed by compactions."),
        new("etcd_debugging_mvcc_db_compaction_last", Gauge, "Unix time at which the last compaction ended."),
        new("etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds", MetricKind.Histogram, "Duration of one step of a compaction."),
        new("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds", MetricKind.Histogram, "Duration of a compaction from its first step to its last."),
        new("etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds", MetricKind.Histogram, "Duration of one step of a compaction, which also covers the index."),
        new("etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds", MetricKind.Histogram, "Time to send events to a watcher."),
        new("etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds", MetricKind.Histogram, "Time to send events to a watcher, per event."),
        new("etcd_debugging_server_watch_send_loop_control_stream_duration_seconds", MetricKind.Histogram, "Time to tell a client that its watcher was created or cancelled."),
        new("etcd_debugging_server_watch_send_loop_progress_duration_seconds", MetricKind.Histogram, "Time to send a progress notification."),
        new("etcd_debugging_mvcc_watch_stream_total", Gauge, "Open watch streams."),
        new("etcd_debugging_mvcc_watcher_total", Gauge, "Watchers."),
        new("etcd_debugging_mvcc_slow_watcher_total", Gauge, "Watchers that are catching up."),
        new("etcd_debugging_mvcc_pending_events_total", Gauge, "Responses that wait to be sent to watchers."),
        new("etcd_debugging_mvcc_events_total", Counter, "Events sent to watchers."),

        new("etcd_debugging_lease_granted_total", Counter, "Leases granted."),
        new("etcd_debugging_lease_revoked_total", Counter, "Leases that ended, revoked by a client or expired."),
        new("etcd_debugging_lease_renewed_total", Counter, "Lease renewals that this member granted as leader."),

        new("etcd_debugging_lease_ttl_total", MetricKind.Histogram, "TTL of granted leases in seconds."),

        new("etcd_disk_wal_write_duration_seconds", MetricKind.Histogram, "Time to write to the write-ahead log."),
        new("etcd_disk_wal_fsync_duration_seconds", MetricKind.Histogram, "Duration of fdatasync on the write-ahead log."),
        new("etcd_disk_wal_write_bytes_total", Gauge, "Bytes written to the write-ahead log."),
        new("etcd_disk_backend_commit_duration_seconds", MetricKind.Histogram, "Time to write a batch of applied entries to the store."),

        new("etcd_disk_backend_defrag_duration_seconds", MetricKind.Histogram, "Duration of Defragment calls."),
        new("etcd_disk_defrag_inflight", Gauge, "Defragment calls in progress."),
        new("etcd_disk_backend_snapshot_duration_seconds", MetricKind.Histogram, "Time to send a snapshot to a client."),
        new("etcd_debugging_disk_backend_commit_write_duration_seconds", MetricKind.Histogram, "Time to write a batch of applied entries to the store."),
        new("etcd_debugging_disk_backend_commit_rebalance_duration_seconds", MetricKind.Histogram, "Always 0: KvStore does not use bbolt."),
        new("etcd_debugging_disk_backend_commit_spill_duration_seconds", MetricKind.Histogram, "Always 0: KvStore does not use bbolt."),
        new("etcd_snap_fsync_duration_seconds", MetricKind.Histogram, "Time to flush the store to disk, after which old log files can be deleted."),
        new("etcd_snap_db_fsync_duration_seconds", MetricKind.Histogram, "Same as etcd_snap_fsync_duration_seconds."),
        new("etcd_snap_db_save_total_duration_seconds", MetricKind.Histogram, "Time to receive a snapshot and store it."),
        new("etcd_debugging_snap_save_total_duration_seconds", MetricKind.Histogram, "Time to flush the store to disk."),
        new("etcd_debugging_snap_save_marshalling_duration_seconds", MetricKind.Histogram, "Always 0: KvStore has no snapshot files beside its log."),
        new("etcd_debugging_store_expires_total", Counter, "Always 0: KvStore has no v2 store."),
        new("etcd_debugging_store_watch_requests_total", Counter, "Always 0: KvStore has no v2 store."),
        new("etcd_debugging_store_watchers", Gauge, "Always 0: KvStore has no v2 store."),

        new("etcd_network_server_stream_failures_total", Counter, "Client streams that ended because of an invalid message."),
        new("etcd_network_client_grpc_received_bytes_total", Counter, "Bytes of requests received from clients."),
        new("etcd_network_client_grpc_sent_bytes_total", Counter, "Bytes of responses sent to clients."),
        new("etcd_network_known_peers", Gauge, "Is 1 for each member, 0 for each removed member."),
        new("etcd_network_active_peers", Gauge, "Is 1 for each other member that is connected."),
        new("etcd_network_disconnected_peers_total", Counter, "Lost connections to a member."),
        new("etcd_network_peer_sent_bytes_total", Counter, "Bytes sent to a member."),
        new("etcd_network_peer_received_bytes_total", Counter, "Bytes received from a member."),
        new("etcd_network_peer_sent_failures_total", Counter, "Failures to send to a member."),
        new("etcd_network_peer_received_failures_total", Counter, "Failures to receive from a member."),
        new("etcd_network_peer_round_trip_time_seconds", MetricKind.Histogram, "Round-trip time to a member."),
        new("etcd_network_snapshot_send_inflights_total", Gauge, "Snapshots that are being sent to a member."),
        new("etcd_network_snapshot_send_success", Counter, "Snapshots sent."),
        new("etcd_network_snapshot_send_failures", Counter, "Snapshots that could not be sent."),
        new("etcd_network_snapshot_send_total_duration_seconds", MetricKind.Histogram, "Time to send a snapshot."),
        new("etcd_network_snapshot_receive_inflights_total", Gauge, "Snapshots that are being received."),
        new("etcd_network_snapshot_receive_success", Counter, "Snapshots received."),
        new("etcd_network_snapshot_receive_failures", Counter, "Snapshots that were not received completely."),
        new("etcd_network_snapshot_receive_total_duration_seconds", MetricKind.Histogram, "Time to receive a snapshot."),

        new("promhttp_metric_handler_requests_in_flight", Gauge, "Requests to /metrics in progress."),
        new("promhttp_metric_handler_requests_total", Counter, "Answered requests to /metrics, by HTTP status."),

        new("os_fd_used", Gauge, "Open file descriptors."),
        new("os_fd_limit", Gauge, "Maximum number of open file descriptors."),
        new("process_resident_memory_bytes", Gauge, "Resident memory in bytes."),
        new("process_virtual_memory_bytes", Gauge, "Virtual memory in bytes."),
        new("process_virtual_memory_max_bytes", Gauge, "Maximum virtual memory in bytes."),
        new("process_network_receive_bytes_total", Counter, "Bytes received over IPv4 by all processes of this network namespace."),
        new("process_network_transmit_bytes_total", Counter, "Bytes sent over IPv4 by all processes of this network namespace."),
        new("process_cpu_seconds_total", Counter, "Processor time used, in seconds."),
        new("process_start_time_seconds", Gauge, "Unix time at which the process started."),
        new("process_open_fds", Gauge, "Open file descriptors."),
        new("process_max_fds", Gauge, "Maximum number of open file descriptors."),

        new("dotnet_gc_collections_total", Counter, "Garbage collections, by the oldest generation that they collected. Label: `gc_heap_generation`."),
        new("dotnet_gc_pause_time_seconds_total", Counter, "Time for which the garbage collector has paused the process."),
        new("dotnet_gc_heap_allocated_bytes_total", Counter, "Bytes allocated on the heap."),
        new("dotnet_gc_heap_size_bytes", Gauge, "Bytes of all objects on the heap, including garbage that is not collected yet."),
        new("dotnet_gc_heap_limit_bytes", Gauge, "Maximum size of the heap."),
        new("dotnet_gc_last_collection_memory_committed_size_bytes", Gauge, "Memory that the heap held after the last garbage collection."),
        new("dotnet_thread_pool_threads", Gauge, "Threads in the thread pool."),
        new("dotnet_thread_pool_queue_length", Gauge, "Work items that wait for a thread of the pool."),
        new("dotnet_thread_pool_work_items_total", Counter, "Work items that the thread pool has finished."),
        new("dotnet_monitor_lock_contentions_total", Counter, "Times that a thread had to wait for a lock."),

        new("kvstore_prefix_keys", Gauge, "Keys of the 20 prefixes with the most keys. Only with --metrics-prefix-depth. Label: `prefix`."),
        new("kvstore_prefix_bytes", Gauge, "Bytes of the keys and latest values of the 20 largest prefixes. Only with --metrics-prefix-depth. Label: `prefix`."),
        new("kvstore_peer_dropped_messages_total", Counter, "Messages to a member that were dropped: full queue, or no connection. Label: `To`."),
        new("kvstore_peer_url_unreachable", Gauge, "Whether a member cannot be reached at its peer URLs, and serves over connections that it opens itself. Label: `To`."),
        new("kvstore_rival_revision", Gauge, "The revision of a member that runs in another cluster with the same past, as after a recovery; 0 if unknown. Label: `Remote`."),
        new("kvstore_rival_has_leader", Gauge, "Whether a member in another cluster with the same past has a leader. Label: `Remote`."),
        new("kvstore_memory_budget_bytes", Gauge, "The memory that this member keeps to: from its container, --memory-bytes, or the machine."),
        new("kvstore_memory_keys_ratio", Gauge, "Memory of keys, versions and leases, as a part of their limit. Above 1, the NOSPACE alarm is raised."),
        new("kvstore_memory_clients_ratio", Gauge, "Memory of connections and their calls, as a part of their limit. From 1 on, calls are refused."),
        new("kvstore_queue_calls", Gauge, "Calls that wait for their turn. Label: `queue`, which is `writes`, `reads`, `lists`, `logins` or `lease queries`."),
        new("kvstore_queue_longest_wait_seconds", Gauge, "How long the oldest call in a queue has waited. Label: `queue`."),
        new("kvstore_queue_busiest_client_calls", Gauge, "Waiting calls of the client that has most in a queue. Labels: `client`, which is its address, and `queue`."),
        new("kvstore_write_window_bytes", Gauge, "How much of its clients' writes this member lets into the log at once. Further writes wait for their turn."),
        new("kvstore_overload_refusals_total", Counter, "Calls that got `too many requests`, or were ended because their client was slow. The log has advice for each cause. Label: `cause`."),
        new("kvstore_disk_free_bytes", Gauge, "Space that the member may still use on the disk of --data-dir, and on that of --wal-dir. Label: `directory`."),
        new("kvstore_disk_size_bytes", Gauge, "Size of that disk. Label: `directory`."),
        new("kvstore_build_info", Gauge, "Always 1; the label `release` is the release of KvStore."),
        new("kvstore_certificate_expiration_timestamp_seconds", Gauge, "Unix time at which the first certificate of a certificate or CA file expires. Label: `file`."),
        new("kvstore_limit_max", Gauge, "Keys, bytes, writes per second or bytes per second that the limit of a prefix allows. Labels: `prefix`, and `limit` with keys, bytes, writes_per_second or bytes_per_second."),
        new("kvstore_limit_used", Gauge, "Keys or bytes that a limited prefix holds. Labels: `prefix`, `limit`."),
        new("kvstore_limit_refused_total", Counter, "Calls to this member that the limit of a prefix has refused. Labels: `prefix`, `limit`."),
        new("kvstore_archive_lag_seconds", Gauge, "Age of the oldest change that a restore from the archive would not bring back."),
        new("kvstore_archive_is_writer", Gauge, "Is 1 on the member that writes the archive, otherwise 0."),
        new("kvstore_archive_failures_total", Counter, "Failed attempts to read or write the archive."),
        new("kvstore_archive_gaps_total", Counter, "Gaps that this member has left in the archive."),
        new("kvstore_archive_queue_bytes", Gauge, "Disk space of the changes that this member does not know to be archived."),
        new("kvstore_archive_queue_seconds_left", Gauge, "How long this member could keep changes for the archive from now on, at their present rate. At most a month."),
        new("kvstore_audit_lines_written_total", Counter, "Lines written to the audit log."),
        new("kvstore_audit_lines_dropped_total", Counter, "Lines of the audit log that were dropped because its queue was full."),
        new("kvstore_audit_calls_refused_total", Counter, "Calls that were refused because the audit log was behind."),
        new("kvstore_audit_queued_bytes", Gauge, "Size of the lines that wait for the audit log."),
        new("kvstore_audit_behind", Gauge, "Is 1 while the audit log cannot be written or is too slow, otherwise 0."),
        new("kvstore_client_connections", Gauge, "Open connections of clients."),
        new("kvstore_client_connections_max", Gauge, "Connections of clients that the limit of open files leaves room for. Further ones are closed."),
        new("kvstore_stalled_seconds", Gauge, "How long a part of the member has had work without progress; 0 below an election timeout. Label: `part`."),
        new("kvstore_catch_up_elapsed_seconds", Gauge, "How long a member has been catching up. Labels: `member`, and `stage` (snapshot, installing or log)."),
        new("kvstore_catch_up_received_bytes", Gauge, "Bytes that a member that is behind has received in its stage, before compression. Label: `member`."),
        new("kvstore_catch_up_remaining_bytes", Gauge, "Estimated bytes of snapshot and log that a member still needs. Label: `member`."),
        new("kvstore_catch_up_remaining_entries", Gauge, "Committed entries that a member that is behind does not have. Label: `member`."),
        new("kvstore_catch_up_remaining_seconds", Gauge, "Estimated time until a member has caught up. Missing unless it is getting nearer. Label: `member`."),
        new("kvstore_catch_up_bytes_per_second", Gauge, "How fast a member that is behind has received in the last 20 seconds, before compression. Label: `member`."),
        new("kvstore_catch_up_blocked", Gauge, "Is 1 while a member cannot catch up. Labels: `member`, `reason`."),
        new("kvstore_auth_tokens", Gauge, "Valid authentication tokens."),
        new("kvstore_store_files_size_in_bytes", Gauge, "Disk space of the database files, after compression. Defragment makes it as small as possible."),
    ];

    private static readonly Dictionary<string, Metric> _byName = All.ToDictionary(
        metric => metric.Name,
        StringComparer.Ordinal
    );

    internal static Metric Find(string name) => _byName[name];
}

/// <summary>One metric family of /metrics.</summary>
/// <param name="Name">etcd's name if etcd has the same metric.</param>
/// <param name="Kind">etcd's type, even if it is unusual: some of its gauges are named `_total`.</param>
/// <param name="Help">
/// The help line for people who read /metrics. It must not begin with a digit, or a search for "NAME 1" would match it.
/// </param>
public sealed record Metric(string Name, MetricKind Kind, string Help);

public enum MetricKind
{
    Counter,
    Gauge,
    Histogram,
}
