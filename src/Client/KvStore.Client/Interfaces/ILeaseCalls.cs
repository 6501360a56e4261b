using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>Creates and renews leases. Implemented by <see cref="LeaseCalls"/>.</summary>
public interface ILeaseCalls
{
    /// <summary>Creates a lease without renewing it. When it expires, the keys with this lease are deleted.</summary>
    /// <param name="timeToLive">
    /// The time to live, rounded up to whole seconds. The server may make it longer.
    /// <see cref="Timeout.InfiniteTimeSpan"/>: the longest lease.
    /// </param>
    /// <param name="cancellationToken">
    /// Ends the wait. If the lease was created, the client revokes it in the background.
    /// </param>
    /// <exception cref="GrpcException">The call was refused, or its outcome is unknown.</exception>
    Task<LeaseId> GrantAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default);

    /// <summary>Ends a lease and deletes its keys.</summary>
    /// <exception cref="GrpcException">
    /// The lease does not exist (not found), the call was refused, or its outcome is unknown.
    /// </exception>
    Task RevokeAsync(LeaseId lease, CancellationToken cancellationToken = default);

    /// <summary>The remaining time of a lease. Null if it does not exist.</summary>
    /// <exception cref="GrpcException">The call was refused, or no member answered in time.</exception>
    Task<TimeSpan?> TimeToLiveAsync(LeaseId lease, CancellationToken cancellationToken = default);

    /// <summary>Creates a lease. This is never sent twice, because the second lease would have no owner.</summary>
    Task<LeaseGrantResponse> GrantAsync(LeaseGrantRequest request, CancellationToken cancellationToken = default);

    /// <summary>Ends a lease.</summary>
    Task<LeaseRevokeResponse> RevokeAsync(LeaseRevokeRequest request, CancellationToken cancellationToken = default);

    /// <summary>The remaining time of a lease, and its keys. The time is -1 if the lease does not exist.</summary>
    Task<LeaseTimeToLiveResponse> TimeToLiveAsync(
        LeaseTimeToLiveRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Lists all leases of the cluster.</summary>
    Task<LeaseLeasesResponse> ListAsync(CancellationToken cancellationToken = default);

    /// <summary>Renews a lease once.</summary>
    /// <exception cref="GrpcException">The lease does not exist (not found), or no member answered in time.</exception>
    Task<LeaseKeepAliveResponse> KeepAliveOnceAsync(long id, CancellationToken cancellationToken = default);

    /// <summary>
    /// Renews a lease after each third of its time to live, until it is cancelled or the lease ends. A broken stream is
    /// opened again, if necessary with a new token, because renewing twice does no harm.
    /// </summary>
    IAsyncEnumerable<LeaseKeepAliveResponse> KeepAliveAsync(long id, CancellationToken cancellationToken = default);
}
