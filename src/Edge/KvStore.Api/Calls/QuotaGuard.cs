using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Refuses writes that no longer fit into the quota, and raises the NOSPACE alarm, with which the state machine refuses other writes (M18).
/// Requests that need no space always pass, including deletions and compactions.
/// </summary>
internal sealed class QuotaGuard(IKvNode node, NodeCalls calls, ApiOptions options)
{
    private readonly Quota _quota = Quota.Of(options.QuotaBytes);

    /// <summary>As etcd reports it: negative for no quota.</summary>
    public long LimitBytes => _quota.LimitBytes;

    public bool Allows(long costBytes) => _quota.Allows(node.Applied.DatabaseBytes, costBytes);

    /// <summary>The error for a write that is not allowed. As in etcd, it waits for the alarm, so a client that was refused finds the alarm on.</summary>
    public async Task<EtcdError> RefuseAsync()
    {
        var self = node.Status.Self.Value;
        if (node.Applied.Alarms.Any(alarm => alarm.Member.Value == self && alarm.Kind == AlarmKind.NoSpace))
            return EtcdErrors.NoSpace;
        var request = new ByteWriter(16);
        request.WriteInt64Field(AlarmRequest.ActionFieldNumber, (long)AlarmRequest.Types.AlarmAction.Activate);
        request.WriteInt64Field(AlarmRequest.MemberIDFieldNumber, (long)self);
        request.WriteInt64Field(AlarmRequest.AlarmFieldNumber, (long)AlarmType.Nospace);
        // If this proposal fails, the next refusal repeats it.
        await calls.ProposeForNobodyAsync(call: null, CommandKind.Alarm, request.WrittenSpan).ConfigureAwait(false);
        return EtcdErrors.NoSpace;
    }
}
