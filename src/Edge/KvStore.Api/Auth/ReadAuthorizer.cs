using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Authorizes a read before its view is opened, and checks afterwards that the auth state is unchanged. So a user who
/// lost a permission never sees data written later.
/// </summary>
internal sealed class ReadAuthorizer(IKvNode node, CallerIdentity identities)
{
    public ValueTask<ReadAuthorization> AuthorizeAsync(GrpcCall call, ReadKind kind, ReadOnlyMemory<byte> request)
    {
        var table = identities.Table;
        return table.IsEnabled || WebPages.NeedsLogin(call)
            ? IdentifyAndAuthorizeAsync(call, kind, request)
            : new ValueTask<ReadAuthorization>(new ReadAuthorization(table, Error: null));
    }

    /// <summary>True if the auth state of the authorization is still current, so the data may be sent.</summary>
    public bool IsCurrent(in ReadAuthorization authorization) => node.IsCurrent(authorization.Table);

    /// <summary>
    /// True if users or roles changed during an authorized read; as in etcd, the client must retry. False if
    /// authentication was only just enabled: the read is then authorized for the first time.
    /// </summary>
    public bool IsOutdated(in ReadAuthorization authorization) =>
        authorization.Table.IsEnabled && !IsCurrent(authorization);

    /// <summary>
    /// Checks the authorization again after a read, or after each part of one. Null if the data may be sent.
    /// </summary>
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
        // If the token comes from a member with newer users and roles, this member cannot authorize the read yet.
        return identity.Caller.Revision == identity.Table.Revision ? null : EtcdErrors.AuthOldRevision;
    }
}

internal enum ReadKind
{
    Range,

    /// <summary>A TxnRequest that only reads.</summary>
    Txn,
}

internal readonly record struct ReadAuthorization(AuthTable Table, EtcdError? Error);
