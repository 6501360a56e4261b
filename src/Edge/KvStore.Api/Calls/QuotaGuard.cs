using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Refuses writes that no longer fit into the quota or into memory, and raises the NOSPACE alarm, with which the state
/// machine refuses other writes (M18). Requests that need no space always pass, including deletions and compactions. A
/// member without a vote raises no alarm: see <see cref="NonVoterGuard"/>.
/// </summary>
internal sealed class QuotaGuard(IKvNode node, NodeCalls calls, ApiOptions options)
{
    private readonly Quota _quota = Quota.Of(options.QuotaBytes);
    private Task _raising = Task.CompletedTask;
    private bool _wasFull;

    public KeyMemory Keys { get; } = new(node, options.Memory);

    /// <summary>As etcd reports it: negative for no quota.</summary>
    public long LimitBytes => _quota.LimitBytes;

    public bool Allows(long costBytes) =>
        _quota.Allows(node.Applied.DatabaseBytes, costBytes) && (costBytes == 0 || !Keys.IsFull);

    /// <summary>
    /// Raises the alarm if the keys do not fit, because other members may have more memory and go on writing. One
    /// thread.
    /// </summary>
    public void OnTick()
    {
        var isFull = Keys.IsFull && node.Status.IsVoter;
        if (isFull != _wasFull)
            options.Events.OnKeysFull?.Invoke(isFull, Keys.UsedBytes);
        _wasFull = isFull;
        // On another thread, because a command's thread may have to wait for the disk.
        if (isFull && _raising.IsCompleted && !IsRaised && node.Status.HasLeader)
            _raising = Task.Run(RefuseAsync);
    }

    private bool IsRaised => node.Applied.Alarms.Contains(new Alarm(AlarmKind.NoSpace, node.Status.Self));

    /// <summary>
    /// The error for a write that is not allowed. As in etcd, it waits for the alarm, so a client that was refused
    /// finds the alarm on.
    /// </summary>
    public async Task<EtcdError> RefuseAsync()
    {
        var self = node.Status.Self.Value;
        if (IsRaised || !node.Status.IsVoter)
            return EtcdErrors.NoSpace;
        var request = new ByteWriter(16);
        request.WriteInt64Field(AlarmRequest.ActionFieldNumber, (long)AlarmRequest.Types.AlarmAction.Activate);
        request.WriteInt64Field(AlarmRequest.MemberIDFieldNumber, (long)self);
        request.WriteInt64Field(AlarmRequest.AlarmFieldNumber, (long)AlarmType.Nospace);
        request.WriteInt64Field(AlarmRequest.IsOfMemoryFieldNumber, Keys.IsFull ? 1 : 0);
        // If this proposal fails, the next refusal repeats it.
        await calls.ProposeWithoutUserAsync(call: null, CommandKind.Alarm, request.WrittenSpan).ConfigureAwait(false);
        return EtcdErrors.NoSpace;
    }
}
