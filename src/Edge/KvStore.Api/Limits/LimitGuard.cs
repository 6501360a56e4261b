using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Checks the rates of limited prefixes before a write is proposed. The state machine decides about keys and bytes.
/// This class makes a loop of refused writes cheap: it keeps them out of the log, and delays their responses. Any
/// thread.
/// </summary>
internal sealed class LimitGuard(IKvNode node, NodeCalls calls, LimitAccounts accounts, ApiOptions options)
{
    /// <summary>A guess of the memory of a waiting call without its request.</summary>
    private const int CallBytes = 8 * 1024;

    private long _delayedBytes;

    /// <summary>
    /// The puts of a request, by the limits that they fall under. Null if no limit applies; nothing is allocated then.
    /// </summary>
    public Dictionary<PrefixLimit, PutCost>? LimitedPutsOf(CommandKind kind, ReadOnlySpan<byte> request)
    {
        var limits = node.Limits;
        accounts.Follow(limits);
        return limits.IsEmpty ? null : new LimitedPuts(limits, node).Of(kind, request);
    }

    /// <summary>Null if the write may be proposed. Its puts then count against the rates.</summary>
    public async ValueTask<EtcdError?> CheckAsync(
        GrpcCall call,
        CommandKind kind,
        ReadOnlyMemory<byte> request,
        Dictionary<PrefixLimit, PutCost> puts
    )
    {
        var identity = await calls.Identity.IdentifyAsync(call).ConfigureAwait(false);
        // A caller without permission neither learns a figure nor uses up the rate. The state machine refuses its
        // write.
        if (identity.Error is not null || !IsPermitted(identity.Access, kind, request.Span))
            return identity.Error;
        if (
            accounts.IsAnyFull(puts)
            && await ConfirmedSizeRefusalAsync(call, identity.Table, kind, request).ConfigureAwait(false) is { } full
        )
            return full;
        return accounts.Take(puts);
    }

    /// <summary>
    /// Counts and delays a refusal by a limit, also one of the state machine. Afterwards only
    /// <see cref="GrpcCall.Request"/> has the request.
    /// </summary>
    public ValueTask DelayRefusalAsync(GrpcCall call, EtcdError error, Dictionary<PrefixLimit, PutCost> puts) =>
        DelayAsync(call, Count(error, puts), CallBytes + (long)call.Request.Length);

    private static bool IsPermitted(KeyAccess access, CommandKind kind, ReadOnlySpan<byte> request) =>
        kind == CommandKind.Put
            ? PutFields.TryRead(request, out var put) && access.Check(put, leases: null) is null
            : TxnFields.TryRead(request, out var txn) && access.Check(txn, leases: null) is null;

    /// <summary>
    /// This member may not yet have applied a delete that made space. So it refuses a write only by a state that is
    /// confirmed as for a linearizable read. If users or limits have changed meanwhile, the state machine decides.
    /// </summary>
    private async ValueTask<EtcdError?> ConfirmedSizeRefusalAsync(
        GrpcCall call,
        AuthTable users,
        CommandKind kind,
        ReadOnlyMemory<byte> request
    )
    {
        if (SizeRefusal(kind, request.Span) is null)
            return null;
        var confirmed = await calls.AskAsync(call, NodeRequest.ReadIndex).ConfigureAwait(false);
        return confirmed.Error
            ?? (SizeRefusal(kind, request.Span) is { } refused && node.IsCurrent(users) ? refused : null);
    }

    private EtcdError? SizeRefusal(CommandKind kind, ReadOnlySpan<byte> request)
    {
        var limits = node.Limits;
        using var view = node.OpenView();
        return node.IsCurrent(limits) ? SizeRules.Refusal(view, limits, kind, request) : null;
    }

    /// <summary>Counts an error for the limit that caused it, and returns the pause. Other errors have none.</summary>
    private TimeSpan Count(EtcdError error, Dictionary<PrefixLimit, PutCost> puts)
    {
        foreach (var (limit, _) in puts)
        {
            if (LimitErrors.KindOf(error, limit) is { } kind)
                return accounts.OnRefused(limit, kind);
        }

        return TimeSpan.Zero;
    }

    private async ValueTask DelayAsync(GrpcCall call, TimeSpan delay, long bytes)
    {
        // The caller should get the limit's error, not a timeout.
        if (call.RemainingTime / 2 is { } half && half < delay)
            delay = half;
        if (delay <= TimeSpan.Zero)
            return;
        try
        {
            if (Interlocked.Add(ref _delayedBytes, bytes) <= options.DelayedRefusalBytesMax)
                await call.DelayAnswerAsync(delay, options.Time).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Add(ref _delayedBytes, -bytes);
        }
    }
}
