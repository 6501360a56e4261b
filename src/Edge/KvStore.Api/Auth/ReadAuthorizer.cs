using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Authorizes reads by the auth state of the view that they read. The check comes before the view is opened, and counts
/// only if the auth state is still current afterwards. So a user who lost a permission never sees data that was written
/// later.
/// </summary>
internal sealed class ReadAuthorizer(IKvNode node, CallerIdentity identities)
{
    /// <summary>While authentication is off, this only reads the auth state.</summary>
    public ValueTask<ReadAuthorization> AuthorizeAsync(GrpcCall call, ReadKind kind, ReadOnlyMemory<byte> request)
    {
        var table = identities.Table;
        return table.IsEnabled
            ? IdentifyAndAuthorizeAsync(call, kind, request)
            : new ValueTask<ReadAuthorization>(new ReadAuthorization(table, Error: null));
    }

    /// <summary>
    /// Whether the auth state of the authorization is still current, so that the data can be returned.
    /// </summary>
    public bool IsCurrent(in ReadAuthorization authorization) => node.IsCurrent(authorization.Table);

    /// <summary>
    /// Whether users or roles changed during an authorized read. As in etcd, the caller must then repeat it. If
    /// authentication was only now enabled, nothing had been authorized yet, so the result is false and the read is
    /// authorized now.
    /// </summary>
    public bool IsOutdated(in ReadAuthorization authorization) =>
        authorization.Table.IsEnabled && !IsCurrent(authorization);

    /// <summary>For a read that returns several parts: null if the latest part may be returned, too.</summary>
    public async ValueTask<EtcdError?> RecheckAsync(
        GrpcCall call,
        ReadAuthorization authorization,
        ReadKind kind,
        ReadOnlyMemory<byte> request
    )
    {
        if (IsCurrent(authorization))
            return null;
        return IsOutdated(authorization)
            ? EtcdErrors.AuthOldRevision
            : (await AuthorizeAsync(call, kind, request).ConfigureAwait(false)).Error;
    }

    private async ValueTask<ReadAuthorization> IdentifyAndAuthorizeAsync(
        GrpcCall call,
        ReadKind kind,
        ReadOnlyMemory<byte> request
    )
    {
        var identity = await identities.IdentifyAsync(call).ConfigureAwait(false);
        return new ReadAuthorization(identity.Table, identity.Error ?? Authorize(identity, kind, request));
    }

    private static EtcdError? Authorize(in Identity identity, ReadKind kind, ReadOnlyMemory<byte> request)
    {
        var refused = kind switch
        {
            ReadKind.Range when RangeFields.TryRead(request.Span, out var range) => identity.Access.Check(range),
            ReadKind.Txn when TxnFields.TryRead(request.Span, out var txn) => identity.Access.Check(txn, leases: null),
            _ => EtcdErrors.MalformedRequest,
        };
        if (refused is not null || identity.Caller.IsNone)
            return refused;
        // The token was signed by a member that has newer users and roles, so this member cannot authorize the read
        // yet.
        return identity.Caller.Revision == identity.Table.Revision ? null : EtcdErrors.AuthOldRevision;
    }
}

/// <summary>The type of a read request.</summary>
internal enum ReadKind
{
    /// <summary>A RangeRequest.</summary>
    Range,

    /// <summary>A TxnRequest that only reads.</summary>
    Txn,
}

/// <summary>
/// The result of authorizing a read: the auth state that was used, and the error if the read was refused.
/// </summary>
internal readonly record struct ReadAuthorization(AuthTable Table, EtcdError? Error);
