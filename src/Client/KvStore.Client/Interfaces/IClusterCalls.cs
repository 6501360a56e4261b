using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;

namespace KvStore.Client;

/// <summary>Lists and changes the members of the cluster. Implemented by <see cref="ClusterCalls"/>.</summary>
public interface IClusterCalls
{
    /// <summary>Lists the members.</summary>
    Task<MemberListResponse> ListAsync(MemberListRequest request, CancellationToken cancellationToken = default);

    /// <summary>Adds a member. Start it afterwards. A learner has no vote until it is promoted.</summary>
    Task<MemberAddResponse> AddAsync(MemberAddRequest request, CancellationToken cancellationToken = default);

    /// <summary>Removes a member.</summary>
    Task<MemberRemoveResponse> RemoveAsync(MemberRemoveRequest request, CancellationToken cancellationToken = default);

    /// <summary>Changes a member's peer addresses.</summary>
    Task<MemberUpdateResponse> UpdateAsync(MemberUpdateRequest request, CancellationToken cancellationToken = default);

    /// <summary>Gives a learner a vote. It must have caught up.</summary>
    Task<MemberPromoteResponse> PromoteAsync(
        MemberPromoteRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Adds a learner, which the leader promotes automatically when it has started and caught up. If the request names
    /// a voting member to replace, that member is removed in the same step. Safe to retry. etcd answers Unimplemented.
    /// </summary>
    Task<JoinResponse> JoinAsync(JoinRequest request, CancellationToken cancellationToken = default);

    /// <summary>
    /// Adds a read replica, or sets whether a learner is a read replica. Safe to retry. etcd does not support this
    /// call.
    /// </summary>
    Task<JoinResponse> SetReplicaAsync(SetReplicaRequest request, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <summary>
    /// Shows how far each member has replicated the log, as the leader sees it. etcd does not support this call.
    /// </summary>
    Task<ProgressResponse> ProgressAsync(CancellationToken cancellationToken = default);
}
