using Google.Protobuf;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using static KvStore.Protocol.Etcd.AlarmRequest.Types;

namespace KvStore.Api;

/// <summary>
/// Refuses writes that exceed the quota or the memory, and raises the NOSPACE alarm, which makes the state machine
/// refuse other writes. Requests that need no space, such as deletions and compactions, always pass (M18). Withdraws
/// the alarm when there is room again. Non-voters raise no alarm: see <see cref="NonVoterGuard"/>.
/// </summary>
internal sealed class QuotaGuard(IKvNode node, NodeCalls calls, SettingsInForce settings, ApiOptions options)
{
    private readonly AlarmWithdrawal _withdrawal = new();
    private volatile RefusedWrite? _refused;

    /// <summary>Stands for the write that has caused an alarm from before the start.</summary>
    private RefusedWrite? _refusedEarlier;
    private Task _proposing = Task.CompletedTask;
    private bool _wasFull;

    /// <summary>True from a withdrawal that has cleared a client's alarm until that alarm is raised again.</summary>
    private volatile bool _owesAlarm;

    public KeyMemory Keys { get; } = new(node, options.Memory);

    public ReportedSize Size { get; } = new(node, options.SavedPeakBytes);

    /// <summary>The quota as etcd reports it: negative for none.</summary>
    public long LimitBytes => settings.Quota.LimitBytes;

    public bool Allows(long costBytes)
    {
        var applied = node.Applied;
        var quota = settings.QuotaOf(applied.Settings);
        if (quota.Allows(applied.DatabaseBytes, costBytes))
            return costBytes == 0 || !Keys.IsFull;
        _refused = new RefusedWrite(quota, costBytes);
        return false;
    }

    /// <summary>
    /// Raises NOSPACE if the keys do not fit into memory, because members with more memory would keep writing.
    /// Withdraws this member's own NOSPACE when that is due. Not thread-safe.
    /// </summary>
    public void OnTick()
    {
        var isFull = Keys.IsFull && node.Status.IsVoter;
        if (isFull != _wasFull)
            options.Logger.Warn(
                isFull
                    ? "the keys do not fit into this member's memory; raising the NOSPACE alarm: compact, delete keys, or raise the memory limit"
                    : "the keys fit into this member's memory again; the alarm ends when they have stayed below 80 % of it for a minute, or with `kvctl alarm disarm`",
                ("key-bytes", Keys.UsedBytes)
            );
        _wasFull = isFull;
        var isWithdrawalDue = _withdrawal.IsDue(options.Time.GetElapsedTime(0), Facts());
        if (!_proposing.IsCompleted || !node.Status.HasLeader)
            return;
        // Propose on another thread, because proposing may block on the disk.
        if (_owesAlarm)
            _proposing = Task.Run(RaiseForClientAsync);
        else if (isFull && !IsRaised)
            _proposing = Task.Run(RefuseAsync);
        else if (isWithdrawalDue)
            _proposing = Task.Run(WithdrawAsync);
    }

    private Alarm OwnAlarm => new(AlarmKind.NoSpace, node.Status.Self);

    private bool IsRaised => node.Applied.Alarms.Contains(OwnAlarm);

    /// <summary>
    /// Raises NOSPACE and returns the write's error. As in etcd, it waits for the alarm, so that a refused client sees
    /// it.
    /// </summary>
    public async Task<EtcdError> RefuseAsync()
    {
        if (IsRaised || !node.Status.IsVoter)
            return EtcdErrors.NoSpace;
        // If this proposal fails, the next refused write retries it.
        await ProposeAsync(new AlarmRequest { Action = AlarmAction.Activate, IsOfMemory = Keys.IsFull })
            .ConfigureAwait(false);
        // The refused client may compact before the next tick sees the peak.
        Size.Observe();
        return EtcdErrors.NoSpace;
    }

    private SpaceFacts Facts()
    {
        var applied = node.Applied;
        var origin = applied.AlarmTable.OriginOf(OwnAlarm);
        var quota = settings.QuotaOf(applied.Settings);
        _refusedEarlier ??= new RefusedWrite(quota, CostBytes: 1);
        return new SpaceFacts(origin, quota, applied.DatabaseBytes, Keys.Fill, _refused ?? _refusedEarlier);
    }

    /// <summary>If the proposal fails, the next tick retries it.</summary>
    private async Task WithdrawAsync()
    {
        // A member that is behind may not know yet that a client has raised the alarm too.
        var read = await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false);
        var facts = Facts();
        if (read.Error is not null || facts.Origin == AlarmOrigin.Other)
            return;
        var isOfMemory = facts.Origin == AlarmOrigin.OwnMemory;
        var reply = await ProposeAsync(new AlarmRequest { Action = AlarmAction.Deactivate, IsOfMemory = isOfMemory })
            .ConfigureAwait(false);
        if (reply.Error is not null)
            return;
        // The entry clears any alarm, as it does on 0.2.2174. The body says that a client's has come in between.
        if (!reply.Body.IsEmpty)
        {
            await RaiseForClientAsync().ConfigureAwait(false);
            return;
        }

        options.Logger.Info(
            "withdrew this member's NOSPACE alarm, because there is room again",
            ("used-bytes", facts.UsedBytes),
            ("quota-size-bytes", facts.Quota.LimitBytes)
        );
    }

    private async Task RaiseForClientAsync()
    {
        var reply = await ProposeAsync(new AlarmRequest { Action = AlarmAction.Activate }).ConfigureAwait(false);
        _owesAlarm = reply.Error is not null;
    }

    private ValueTask<Reply> ProposeAsync(AlarmRequest request)
    {
        request.MemberID = node.Status.Self.Value;
        request.Alarm = AlarmType.Nospace;
        return calls.ProposeWithoutUserAsync(call: null, CommandKind.Alarm, request.ToByteArray());
    }
}
