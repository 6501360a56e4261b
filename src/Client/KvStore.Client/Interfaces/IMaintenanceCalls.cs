using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>Maintains the cluster or a single member. Implemented by <see cref="MaintenanceCalls"/>.</summary>
public interface IMaintenanceCalls
{
    /// <summary>Returns the version, database size, leader and progress of a member.</summary>
    Task<StatusResponse> StatusAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns a hash of a member's keys up to a revision. Members with the same data have the same hash.
    /// </summary>
    Task<HashKVResponse> HashKvAsync(HashKVRequest request, CancellationToken cancellationToken = default);

    /// <summary>Lists the raised alarms.</summary>
    Task<AlarmResponse> AlarmsAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Disarms an alarm. If a member does not answer or is stopping, the call is retried at another member. The answer
    /// contains no alarm if the first attempt disarmed it.
    /// </summary>
    Task<AlarmResponse> DisarmAsync(AlarmMember alarm, CancellationToken cancellationToken = default);

    /// <summary>Returns unused space to the file system.</summary>
    Task<DefragmentResponse> DefragmentAsync(CancellationToken cancellationToken = default);

    /// <summary>Transfers the leadership to another member. Only the leader accepts this call.</summary>
    Task<MoveLeaderResponse> MoveLeaderAsync(MoveLeaderRequest request, CancellationToken cancellationToken = default);

    /// <summary>Validates, starts or cancels a downgrade.</summary>
    Task<DowngradeResponse> DowngradeAsync(DowngradeRequest request, CancellationToken cancellationToken = default);

    /// <summary>Returns the metrics of a member, in Prometheus' text format.</summary>
    /// <exception cref="Grpc.GrpcException">
    /// The member does not answer, or does not serve metrics at its client URL.
    /// </exception>
    Task<string> MetricsAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns the member's snapshot in several parts. If the stream breaks, this throws, because the snapshot would be
    /// incomplete.
    /// </summary>
    IAsyncEnumerable<SnapshotResponse> SnapshotAsync(CancellationToken cancellationToken = default);
}
