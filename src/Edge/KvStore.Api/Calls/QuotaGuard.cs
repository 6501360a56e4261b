using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Refuses writes that exceed the quota or the memory, and raises the NOSPACE alarm, which makes the state machine
/// refuse other writes. Requests that need no space, such as deletions and compactions, always pass (M18). Non-voters
/// raise no alarm: see <see cref="NonVoterGuard"/>.
/// </summary>
internal sealed class QuotaGuard(IKvNode node, NodeCalls calls, ApiOptions options)
{
    private readonly Quota _quota = Quota.Of(options.QuotaBytes);
    private Task _raising = Task.CompletedTask;
    private bool _wasFull;

    public KeyMemory Keys { get; } = new(node, options.Memory);

    public ReportedSize Size { get; } = new(node, options.SavedPeakBytes);

    /// <summary>The quota as etcd reports it: negative for none.</summary>
    public long LimitBytes => _quota.LimitBytes;

    public bool Allows(long costBytes) =>
        _quota.Allows(node.Applied.DatabaseBytes, costBytes) && (costBytes == 0 || !Keys.IsFull);

    /// <summary>
    /// Raises NOSPACE if the keys do not fit into memory, because members with more memory would keep writing. Not
    /// thread-safe.
    /// </summary>
    public void OnTick()
    {
        var isFull = Keys.IsFull && node.Status.IsVoter;
        if (isFull != _wasFull)
            options.Logger.Warn(
                isFull
                    ? "the keys do not fit into this member's memory; raising the NOSPACE alarm: compact, delete keys, or raise the memory limit"
                    : "the keys fit into this member's memory again; run `kvctl alarm disarm` to allow writes",
                ("key-bytes", Keys.UsedBytes)
            );
        _wasFull = isFull;
        // Propose the alarm on another thread, because proposing may block on the disk.
        if (isFull && _raising.IsCompleted && !IsRaised && node.Status.HasLeader)
            _raising = Task.Run(RefuseAsync);
    }

    private bool IsRaised => node.Applied.Alarms.Contains(new Alarm(AlarmKind.NoSpace, node.Status.Self));

    /// <summary>
    /// Raises NOSPACE and returns the write's error. As in etcd, it waits for the alarm, so that a refused client sees
    /// it.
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
        // If this proposal fails, the next refused write retries it.
        await calls.ProposeWithoutUserAsync(call: null, CommandKind.Alarm, request.WrittenSpan).ConfigureAwait(false);
        // The refused client may compact before the next tick sees the peak.
        Size.Observe();
        return EtcdErrors.NoSpace;
    }
}
