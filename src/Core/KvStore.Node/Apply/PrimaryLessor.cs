using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Peers;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The leader's work for leases: it measures their time, proposes the revocation of expired leases, and answers
/// keep-alives. Owned by the Apply lane.
/// </summary>
/// <remarks>
/// The clock is read after a batch is taken from the inbox. So the time of a granted or renewed lease starts after its
/// owner's request, even if the process was stopped in between. A timer revokes expired leases on time; if it fails to
/// run, the next tick does it.
/// </remarks>
internal sealed class PrimaryLessor(
    NodeOptions options,
    IReplies<Reply> replies,
    Outbox<ConsensusMessage> consensus,
    WorkMeter meter,
    Action<TimeSpan> wakeAfter
)
{
    // Field numbers of the lease responses.
    private const int IdField = 2;
    private const int TtlField = 3;
    private const int GrantedTtlField = 4;
    private const int KeysField = 5;
    private const int LeasesField = 2;

    private readonly NodeOptions _options = options;
    private readonly IReplies<Reply> _replies = replies;
    private readonly Outbox<ConsensusMessage> _consensus = consensus;
    private readonly LeaseId[] _expired = new LeaseId[options.RevokesAtOnceMax];
    private readonly LeaseCheckpointDue[] _checkpoints = new LeaseCheckpointDue[options.LeaseCheckpointsMax];
    private readonly List<(RequestId Id, LeaseId Lease)> _waiting = [];
    private readonly List<(RequestId Id, LeaseId Lease)> _retried = [];
    private readonly Dictionary<LeaseId, Instant> _resets = [];
    private Applier? _applier;
    private Term? _leads;
    private Instant _wakesAt;
    private LeaseId _lastOfSlice;
    private Instant _sliceIsLostAt;

    private Lessor Leases => _applier!.Leases;

    /// <summary>
    /// Switches to a new state machine, at startup or after a snapshot. Its lessor is not the primary yet.
    /// </summary>
    public void Reset(Applier applier)
    {
        _applier = applier;
        _lastOfSlice = default;
    }

    public void OnLeadership(Term term, bool leads, Term applied, Instant now)
    {
        _leads = leads ? term : null;
        _lastOfSlice = default;
        if (Leases.IsPrimary)
        {
            meter.Count(Leases.Count);
            Leases.Demote();
        }

        OnApplied(applied, now);
    }

    /// <summary>
    /// Makes the leader's lessor the primary once an entry of its own term is applied, because all entries of earlier
    /// terms are then applied too (L1).
    /// </summary>
    public void OnApplied(Term applied, Instant now)
    {
        if (_leads is { } term && applied >= term && !Leases.IsPrimary)
        {
            meter.Count(Leases.Count);
            Leases.Promote(now, _options.ElectionTimeout);
        }

        // Revocations are applied in the order of their proposal, so the next group can follow once the last lease of
        // this group is gone.
        if (_lastOfSlice != default && Leases.IsPrimary && !Leases.Contains(_lastOfSlice))
            RevokeExpired(now);
    }

    public void Tick(Instant now)
    {
        if (!Leases.IsPrimary)
            return;
        if (_lastOfSlice == default || now >= _sliceIsLostAt)
            RevokeExpired(now);
        var due = Leases.CheckpointsDue(now, _checkpoints);
        if (due > 0)
            Propose(CommandWriter.LeaseCheckpoints(_checkpoints.AsSpan(0, due)));
    }

    /// <summary>Revokes expired leases. Call this when the timer that was set with <c>wakeAfter</c> fires.</summary>
    public void Wake(Instant now)
    {
        _wakesAt = default;
        if (Leases.IsPrimary)
            RevokeExpired(now);
    }

    /// <summary>
    /// Proposes the revocation of a group of expired leases. If more have expired, the next group follows when this
    /// group is applied, or after an election timeout if its proposals were lost. So revocations do not pile up when
    /// the disk or the store is slow, and client calls are handled between the groups (L10).
    /// </summary>
    private void RevokeExpired(Instant now)
    {
        var expired = Leases.Expired(now, _expired);
        var isFull = expired == _expired.Length;
        _lastOfSlice = isFull ? _expired[^1] : default;
        _sliceIsLostAt = now + _options.ElectionTimeout;
        for (var i = 0; i < expired; i++)
            Propose(CommandWriter.LeaseRevoke(_expired[i]));
        if (!isFull)
            WakeForNext(now);
    }

    private void WakeForNext(Instant now)
    {
        if (_wakesAt > now || Leases.NextExpiry is not { } next)
            return;
        var wait = next - now > _options.LeaseExpiryInterval ? next - now : _options.LeaseExpiryInterval;
        // No timer is needed if the next tick comes first.
        if (wait >= _options.TickInterval)
            return;
        _wakesAt = now + wait;
        wakeAfter(wait);
    }

    /// <summary>
    /// Answers a request after a quorum has confirmed this leader and everything committed before the request is
    /// applied (L3, L4).
    /// </summary>
    public void Answer(RequestId id, NodeRequest.OfLease request, Term term, Instant now)
    {
        if (_leads != term || !Leases.IsPrimary)
            _replies.Complete(id, Reply.Refused(id, EtcdErrors.NotLeader));
        else if (Refusal(request) is { } refused)
            _replies.Complete(id, Reply.Refused(id, refused));
        else if (request is NodeRequest.TimeToLive timeToLive)
            TimeToLive(id, timeToLive, now);
        else if (request is NodeRequest.KeepAlives group)
            KeepAlive(id, group.Renewals, now);
        else
            KeepAlive(id, ((NodeRequest.KeepAlive)request).Lease, now);
    }

    /// <summary>
    /// Retries the keep-alives that wait for a checkpoint, or for an expired lease to be revoked. Call this after
    /// entries were applied or the leadership ended.
    /// </summary>
    public void RetryWaiting(Instant now)
    {
        if (_waiting.Count == 0)
            return;
        _retried.AddRange(_waiting);
        _waiting.Clear();
        foreach (var (id, lease) in _retried)
            KeepAlive(id, lease, now);
        _retried.Clear();
        if (_waiting.Count == 0)
            _resets.Clear();
    }

    /// <summary>Lists all leases. The caller needs read permission for the keys of every lease.</summary>
    public void List(RequestId request, Caller caller)
    {
        if (!_options.Applier.IsAwaitedHere(request))
            return;
        meter.Count(Leases.Count);
        var leases = new List<LeaseId>();
        Leases.CopyLeasesTo(leases);
        if (RefusalToList(leases, caller) is { } refused)
        {
            _replies.Complete(request, Reply.Refused(request, refused));
            return;
        }

        var body = new ByteWriter();
        var status = new ByteWriter(16);
        foreach (var lease in leases)
        {
            status.Clear();
            status.WriteInt64Field(1, lease.Value);
            body.WriteMessageField(LeasesField, status.WrittenSpan);
        }

        Complete(request, body);
    }

    /// <summary>
    /// Returns an error if the caller lacks permission for the lease's current keys (CVE-2023-32082), or null. Any
    /// authenticated caller may read the remaining time without the keys.
    /// </summary>
    private EtcdError? Refusal(NodeRequest.OfLease request)
    {
        var auth = _applier!.Auth;
        return request switch
        {
            NodeRequest.KeepAlive(var lease, var caller) => auth.CheckKnown(caller)
                ?? auth.AccessOf(caller).CheckLeaseWrite(lease, Leases),
            NodeRequest.TimeToLive(var lease, var withKeys, var caller) => auth.CheckKnown(caller)
                ?? (withKeys ? auth.AccessOf(caller).CheckLeaseRead(lease, Leases) : null),
            _ => null,
        };
    }

    private EtcdError? RefusalToList(List<LeaseId> leases, in Caller caller)
    {
        var auth = _applier!.Auth;
        if (!auth.IsEnabled)
            return null;
        if (auth.CheckKnown(caller) is { } unknown)
            return unknown;
        var access = auth.AccessOf(caller);
        foreach (var lease in leases)
        {
            if (access.CheckLeaseRead(lease, Leases) is { } refused)
                return refused;
        }

        return null;
    }

    private void KeepAlive(RequestId id, LeaseId lease, Instant now)
    {
        switch (Leases.Renew(lease, now, out var ttlSeconds))
        {
            case RenewOutcome.Renewed or RenewOutcome.NotFound:
                var body = new ByteWriter(24);
                body.WriteInt64Field(IdField, lease.Value);
                body.WriteInt64Field(TtlField, ttlSeconds);
                Complete(id, body);
                break;
            case RenewOutcome.NotPrimary:
                _replies.Complete(id, Reply.Refused(id, EtcdErrors.NotLeader));
                break;
            case RenewOutcome.CheckpointFirst:
                ProposeReset(lease, now);
                _waiting.Add((id, lease));
                break;
            default:
                _waiting.Add((id, lease));
                break;
        }
    }

    private void KeepAlive(RequestId id, IReadOnlyList<NodeRequest.KeepAlive> renewals, Instant now)
    {
        meter.Count(renewals.Count);
        var answer = new LeaseTtls { Ttls = { Capacity = renewals.Count } };
        foreach (var renewal in renewals)
        {
            var ttl = 0L;
            var isAnswered =
                Refusal(renewal) is null
                && Leases.Renew(renewal.Lease, now, out ttl) is RenewOutcome.Renewed or RenewOutcome.NotFound;
            answer.Ttls.Add(isAnswered ? ttl : NodeRequest.KeepAlives.AskAlone);
        }

        _replies.Complete(id, new Reply { Request = id, Body = answer.ToByteArray() });
    }

    /// <summary>
    /// Proposes a checkpoint that resets the lease's remaining TTL: once for all waiting keep-alives, and again if the
    /// proposal seems lost.
    /// </summary>
    private void ProposeReset(LeaseId lease, Instant now)
    {
        if (_resets.TryGetValue(lease, out var last) && now < last + _options.Applier.Leases.RevokeRetry)
            return;
        _resets[lease] = now;
        Propose(CommandWriter.LeaseCheckpoints([new LeaseCheckpointDue(lease, 0)]));
    }

    private void TimeToLive(RequestId id, NodeRequest.TimeToLive request, Instant now)
    {
        var body = new ByteWriter();
        body.WriteInt64Field(IdField, request.Lease.Value);
        if (!Leases.TryGetExpiry(request.Lease, now, out var expiry))
        {
            body.WriteInt64Field(TtlField, -1);
            Complete(id, body);
            return;
        }

        body.WriteInt64Field(TtlField, (long)expiry.Remaining.TotalSeconds);
        body.WriteInt64Field(GrantedTtlField, expiry.GrantedTtlSeconds);
        if (request.WithKeys && !Leases.TryWriteKeys(request.Lease, KeysField, body, _options.Applier.ResponseBytesMax))
        {
            _replies.Complete(id, Reply.Refused(id, EtcdErrors.ResponseTooLarge));
            return;
        }

        Complete(id, body);
    }

    private void Complete(RequestId request, ByteWriter body) =>
        _replies.Complete(request, new Reply { Request = request, Body = body.WrittenMemory });

    private void Propose(byte[] command)
    {
        if (_leads is { } term)
            _consensus.Post(ConsensusMessage.ProposeAsLeader(term, command));
    }
}
