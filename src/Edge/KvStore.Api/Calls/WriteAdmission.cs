using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Refuses a client's write before it is proposed, if its deadline has passed or the member cannot do it in time
/// (<see cref="LoadShedder"/>). Thread-safe.
/// </summary>
internal sealed class WriteAdmission(IKvNode node, LoadShedder shedder)
{
    /// <summary>
    /// The cost of a command for <see cref="LoadShedder"/>. Zero for the commands that are never shed: compactions,
    /// revocations of leases, and those of operators.
    /// </summary>
    public static int CostOf(CommandKind kind, ReadOnlySpan<byte> request) =>
        kind is CommandKind.Put or CommandKind.DeleteRange or CommandKind.Txn or CommandKind.LeaseGrant
            ? LoadShedder.CostOf(request.Length)
            : 0;

    /// <summary>Returns null if the write may be proposed.</summary>
    public EtcdError? Refusal(GrpcCall call, CommandKind kind, ReadOnlySpan<byte> request)
    {
        if (call.RemainingTime == TimeSpan.Zero)
            return EtcdErrors.CallerDeadlineExceeded;
        // Nobody retries the removal of a waiter that has left a lock's queue, and its key would block the lock.
        if (call.Outer is EtcdCall { IsUndoing: true })
            return null;
        // Without a leader, writes are slow although the member is not overloaded.
        var mayShed = shedder.IsShedding && node.Status.HasLeader && !CompactionCommands.Include(kind, request);
        return mayShed && shedder.Refuses(CostOf(kind, request), call.QueueTime + call.Elapsed, call.Timeout)
            ? Overload.SlowWrites.Error
            : null;
    }
}
