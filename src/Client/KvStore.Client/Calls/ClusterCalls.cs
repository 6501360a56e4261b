using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;

namespace KvStore.Client;

/// <summary>Lists and changes the members of the cluster.</summary>
public sealed class ClusterCalls : IClusterCalls
{
    private const string Service = "/etcdserverpb.Cluster/";
    private const string OwnService = "/kvstore.membership.Membership/";
    private readonly CallSender _sender;

    internal ClusterCalls(CallSender sender) => _sender = sender;

    /// <inheritdoc />
    public Task<MemberListResponse> ListAsync(
        MemberListRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.ReadAsync(Service + "MemberList", request, MemberListResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<MemberAddResponse> AddAsync(MemberAddRequest request, CancellationToken cancellationToken = default) =>
        _sender.WriteAsync(Service + "MemberAdd", request, MemberAddResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<MemberRemoveResponse> RemoveAsync(
        MemberRemoveRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "MemberRemove", request, MemberRemoveResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<MemberUpdateResponse> UpdateAsync(
        MemberUpdateRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "MemberUpdate", request, MemberUpdateResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<MemberPromoteResponse> PromoteAsync(
        MemberPromoteRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(Service + "MemberPromote", request, MemberPromoteResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<JoinResponse> JoinAsync(JoinRequest request, CancellationToken cancellationToken = default) =>
        _sender.WriteAsync(OwnService + "Join", request, JoinResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<JoinResponse> SetReplicaAsync(
        SetReplicaRequest request,
        CancellationToken cancellationToken = default
    ) => _sender.WriteAsync(OwnService + "SetReplica", request, JoinResponse.Parser, cancellationToken);

    /// <inheritdoc />
    public Task<ProgressResponse> ProgressAsync(CancellationToken cancellationToken = default) =>
        _sender.ReadAsync(OwnService + "Progress", new ProgressRequest(), ProgressResponse.Parser, cancellationToken);
}
