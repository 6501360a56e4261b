using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The Consensus lane, the only user of raft. It handles calls, messages from peers and events in batches, and then
/// passes on raft's output. New entries go to the Log lane, committed entries to the Apply lane, messages to peers, and
/// read indexes to waiting reads.
/// </summary>
/// <remarks>
/// N-2: a message that promises durable data is sent only after the sync (D4): by the Log lane, or by this lane if all
///   is synced already. Messages in MessagesNow do not promise this.
/// N-3: entries go to the Log lane and to the Apply lane in the order of the Readies.
/// N-4: a call gets one answer: a refusal from this lane, or the reply of the applied entry. It gets none if no member
///   can know the result (R16).
/// </remarks>
internal sealed class ConsensusLane : ILaneHandler<ConsensusMessage>
{
    private readonly NodeOptions _options;
    private readonly RaftCore _raft;
    private readonly MemberId _self;
    private readonly IReplies<Reply> _replies;
    private readonly ITraceSink _trace;
    private readonly PeerSender _sender;
    private readonly ConsensusOutboxes _to;
    private readonly Admission _admission;
    private readonly CommandDates _dates;
    private readonly WithdrawalGate _withdrawals;
    private readonly ReadWaiters _reads;
    private readonly MembershipQueue _changes;
    private readonly RollCalls _rolls;
    private readonly LeadershipTransfer _transfer;
    private readonly PreferredLeader _preferred;
    private readonly LogRetention _retention;
    private readonly PeerTable _peers;
    private readonly MemberPublisher _publisher;
    private readonly StatusPublisher _status;
    private readonly Vitals _vitals;
    private readonly PeerAgreements _agreements;
    private readonly KnownDamage _damage;
    private readonly RenewalProbes _probes;
    private readonly CatchUpReports _catchUps;
    private readonly HashSet<MemberId> _unreachable = [];
    private HardState? _unwrittenState;
    private (SnapshotMetadata Snapshot, string Path)? _offered;
    private (Term Term, bool Leads) _leadership;
    private Suspension? _suspension;
    private Instant _now;

    public ConsensusLane(
        NodePlatform platform,
        NodeOptions options,
        RaftCore raft,
        ConsensusLinks links,
        PublishedState published,
        Prng prng
    )
    {
        var (sender, peers, outboxes) = links;
        var (status, store, vitals) = published;
        _options = options;
        _raft = raft;
        _self = status.Self;
        _replies = platform.Replies;
        _trace = platform.Trace;
        _sender = sender;
        _to = outboxes;
        _peers = peers;
        _status = status;
        _vitals = vitals;
        _agreements = platform.Agreements;
        _damage = platform.Damage;
        _probes = new RenewalProbes(options, raft);
        _catchUps = new CatchUpReports(options, raft, sender, store);
        _dates = new CommandDates(platform.Changes);
        _admission = new Admission(options, raft, peers, new TxnGate(options, store), _dates, this);
        _withdrawals = new WithdrawalGate(raft, store, _dates);
        _reads = new ReadWaiters(options, prng, this);
        _changes = new MembershipQueue(options, raft, _self, this);
        _rolls = new RollCalls(options, raft, _self, _replies);
        _transfer = new LeadershipTransfer(options, raft, _self);
        _preferred = new PreferredLeader(options, raft, platform.Network, store, _agreements, _damage);
        _retention = new LogRetention(options, raft, _self, store, outboxes.Log);
        _publisher = new MemberPublisher(options, _self, store, _damage, raft.LastIndex);
        _suspension = platform.Files.Exists(options.DiffersMarker) ? Suspension.ForOtherData : null;
    }

    /// <summary>If true, even the only voter campaigns only after ticks, which a fenced member does not get.</summary>
    public bool StartedFenced { get; init; }

    /// <summary>
    /// Call this once, before the lanes start. If this member is the only voter, it campaigns without waiting for an
    /// election timeout.
    /// </summary>
    public void Begin()
    {
        // The restored state may already show that this member was removed; then no entry will report it again.
        CloseIfRemoved();
        UpdateHealth();
        CampaignIfAlone();
        PublishStatus();
    }

    /// <summary>
    /// Always true: all work in the Consensus lane is short, so another lane that gets a message from it may run next
    /// on the same thread.
    /// </summary>
    public bool PostsLast => true;

    public bool IsOutvoted => _agreements.IsOutvotedAmong(_peers.Members.Members);

    public void Handle(ReadOnlySpan<ConsensusMessage> batch)
    {
        foreach (ref readonly var message in batch)
            Handle(message);
        if (_admission.MayHaveRoom)
            _admission.Release();
        if (!_publisher.IsDone)
            ProposeOwnAttributes(); // clients wait until the attributes are in the log
        if (_rolls.AreOpen)
            _rolls.Complete(_now);
        _reads.TryAsk(_raft, _now);
        do
        {
            while (_raft.TryTakeReady(out var ready))
                ProcessReady(ready);
        } while (_reads.TryAsk(_raft, _now)); // an answered read index request lets the next one go
        ReportUnreachable();
        CompleteTransfer();
        _to.Flush();
        PublishStatus();
        _vitals.Consensus.EndBatch();
    }

    private void Handle(in ConsensusMessage message)
    {
        switch (message.Kind)
        {
            case ConsensusMessageKind.Propose:
                _admission.Propose(message.Request, message.Bytes, _now);
                break;
            case ConsensusMessageKind.Ask:
                Answer(message.Request, (NodeRequest)message.Event!);
                break;
            case ConsensusMessageKind.Peer:
                OnPeer(((PeerArrival)message.Event!).Message);
                break;
            case ConsensusMessageKind.Persisted:
                _raft.Persisted(new PersistMark(message.Number));
                break;
            case ConsensusMessageKind.Applied:
                OnApplied(new LogIndex(message.Number));
                break;
            case ConsensusMessageKind.Tick:
                Tick(new Instant((long)message.Number));
                break;
            case ConsensusMessageKind.ProposeAsLeader:
                ProposeAsLeader(new Term(message.Number), message.Bytes);
                break;
            case ConsensusMessageKind.PeerUnreachable:
                _unreachable.Add(new MemberId(message.Number));
                _transfer.OnUnreachable(new MemberId(message.Number), _now);
                break;
            default:
                Handle((ConsensusEvent)message.Event!);
                break;
        }
    }

    private void Handle(ConsensusEvent other)
    {
        switch (other)
        {
            case ConsensusEvent.Proposals proposals:
                foreach (var (id, command) in proposals.Group)
                    _admission.Propose(id, command, _now);
                break;
            case ConsensusEvent.MembershipApplied applied:
                OnMembershipApplied(applied);
                break;
            case ConsensusEvent.ClusterChanged changed:
                Learn(changed.Cluster);
                break;
            case ConsensusEvent.SnapshotArrived arrived:
                OnSnapshotArrived(arrived);
                break;
            case ConsensusEvent.SnapshotInstalled installed:
                OnSnapshotInstalled(installed);
                break;
            case ConsensusEvent.SnapshotSendFinished finished:
                if (!finished.Delivered)
                    _retention.OnSnapshotFailed(finished.To);
                _raft.SnapshotSendFinished(finished.To, finished.Index, finished.Delivered);
                _catchUps.OnSnapshotFinished(finished.To, finished.Index, finished.Outcome);
                break;
            case ConsensusEvent.SnapshotAdvanced advanced:
                _catchUps.OnSnapshotAdvanced(advanced.To, advanced.Index, advanced.Bytes);
                break;
            case ConsensusEvent.SnapshotPostponed postponed:
                _catchUps.OnSnapshotPostponed(postponed.To);
                break;
            case ConsensusEvent.CatchUpReported reported:
                _catchUps.OnReport(reported.By, reported.Report);
                break;
            case ConsensusEvent.AppendsSent sent:
                _raft.SentFromDisk(sent.First, sent.Sent);
                if (sent.IsLost && _raft.Role == RaftRole.Leader)
                    _raft.PeerUnreachable(sent.First.To);
                break;
            case ConsensusEvent.LogTrimmed trimmed:
                _retention.OnTrimmed(trimmed.Start, trimmed.IsLong);
                break;
            case ConsensusEvent.StoreFlushed flushed:
                _retention.OnFlushed(flushed.Index, flushed.FileBytes);
                break;
            case ConsensusEvent.RemovalReported report:
                OnRemovalReported(report.By);
                break;
            default:
                Check.Broken("every event of the Consensus lane has a handler");
                break;
        }
    }

    // Requests

    private void Answer(RequestId id, NodeRequest request)
    {
        switch (request)
        {
            case NodeRequest.ReadIndexRequest:
                Wait(new ReadWaiter(id, Lease: null, _now));
                break;
            case NodeRequest.OfLease lease:
                OnLeaseRequest(id, lease);
                break;
            case MembershipRequest change:
                OnMembershipRequest(id, change);
                break;
            case NodeRequest.CallRoll roll:
                _rolls.Begin(id, roll.Call, _now);
                break;
            case NodeRequest.TransferLeadership transfer:
                OnTransferLeadership(id, transfer.Target);
                break;
            case NodeRequest.WithdrawAlarm withdrawal:
                if ((_admission.Closed ?? _withdrawals.Append(id, withdrawal.Alarm)) is { } refusal)
                    Refused(id, refusal);
                break;
            case NodeRequest.Suspend suspend:
                _suspension = suspend.Suspension;
                UpdateHealth();
                break;
            case NodeRequest.SendSnapshot send:
                _raft.SendSnapshotToLearner(send.Learner);
                break;
            case NodeRequest.StopRequest:
                OnStop(id);
                break;
            default:
                Check.Broken("every request to the Consensus lane has a handler");
                break;
        }
    }

    private void Wait(in ReadWaiter waiter)
    {
        if (_admission.Closed is { } closed)
            Failed(waiter, closed);
        else if (!_reads.TryAdd(waiter))
            Failed(waiter, Overload.Reads.Error);
    }

    private void OnLeaseRequest(RequestId id, NodeRequest.OfLease request)
    {
        var waiter = new ReadWaiter(id, request, _now);
        if (_raft.Role == RaftRole.Leader)
            Wait(waiter);
        else
            Failed(waiter, _raft.Leader.IsNone ? EtcdErrors.NoLeader : EtcdErrors.NotLeader);
    }

    private void OnMembershipRequest(RequestId id, MembershipRequest change)
    {
        if (_admission.Closed is { } closed)
            Refused(id, closed);
        else
            _changes.Add(id, change, _peers.Members, _now);
    }

    private void OnTransferLeadership(RequestId id, MemberId target)
    {
        if (_transfer.TryJoin(id, target))
            return;
        if (_raft.Role != RaftRole.Leader)
            Refused(id, EtcdErrors.NotLeader);
        else if (_peers.Members.Find(target) is not { IsLearner: false })
            Refused(id, EtcdErrors.BadLeaderTransferee);
        else if (_transfer.IsUnderWay)
            Refused(id, Overload.LeaderTransfer.Error);
        else if (!_transfer.TryBegin(id, target, _now))
            Refused(id, EtcdErrors.BadLeaderTransferee);
    }

    private void OnStop(RequestId request)
    {
        _admission.Close(EtcdErrors.Stopped);
        _changes.FailAll(EtcdErrors.Stopped);
        _reads.FailAll(EtcdErrors.Stopped);
        foreach (var transfer in _transfer.TakeRequests())
            Refused(transfer, EtcdErrors.Stopped);
        if (!_transfer.TryBeginStop(request, _now))
            EndStop(request);
    }

    private void EndStop(RequestId request)
    {
        _admission.FailHeld(EtcdErrors.Stopped);
        _replies.Complete(request, Reply.Done(request));
    }

    private void CompleteTransfer()
    {
        if (_transfer.Outcome(_now) is not { } outcome)
            return;
        foreach (var request in outcome.Requests)
        {
            if (_transfer.IsForStop)
                EndStop(request);
            else if (outcome.Done)
                _replies.Complete(request, Reply.Done(request));
            else
                Refused(request, EtcdErrors.LeaderTransferTimeout);
        }
    }

    /// <summary>R15: drops a proposal that this member made as leader if it no longer leads in the same term.</summary>
    private void ProposeAsLeader(Term term, ReadOnlyMemory<byte> command)
    {
        if (_raft.Role == RaftRole.Leader && _raft.Term == term)
            _raft.Propose(_dates.Dated(command), leaderOnly: true);
    }

    // Peers and time

    private void OnPeer(in RaftMessage message)
    {
        // A removed leader continues to lead until it learns that the other members know of its removal (RAFT-16), so
        // its messages must still be answered.
        if (_peers.Members.IsRemoved(message.From) && message.From != _raft.Leader)
        {
            // C1: the sender does not know yet that it was removed. Its messages are ignored from now on.
            _peers.TellRemoved(message.From, _sender, _now);
            return;
        }

        if (message.Kind == RaftMessageKind.Propose)
            ProposeForPeer(message);
        else
            _raft.Step(message);
        _preferred.OnStepped(message, _now);
    }

    /// <summary>
    /// Handles a follower's proposals in place of raft. Raft would drop a command while there is no leader, and a
    /// membership change while another is pending; here they wait. Raft would also log commands that no member can
    /// apply; here they are dropped.
    /// </summary>
    private void ProposeForPeer(in RaftMessage message)
    {
        foreach (ref readonly var entry in message.Entries.Span)
        {
            if (entry.Kind == LogEntryKind.Membership && !entry.Data.IsEmpty)
                _changes.AddForPeer(entry.Data, _peers.Members, _now);
            else if (entry.Kind != LogEntryKind.Command || !Admission.MayBeLogged(entry.Data.Span))
                Dropped(message.From, "a proposal that no member can apply");
            else
                _admission.ProposeForPeer(message.From, entry.Data, onlyIn: message.LogTerm, _now);
        }
    }

    private void Tick(Instant now)
    {
        var sendsHeartbeats = _raft.Role == RaftRole.Leader && _peers.Members.Members.Count > 1;
        if (_now != default && sendsHeartbeats && now - _now > 2 * _options.TickInterval)
        {
            _status.HeartbeatsLate++;
            _status.LateHeartbeatGap = now - _now;
        }

        var passed = now - _now;
        _now = now;
        UpdateHealth();
        _raft.Tick();
        // If the Apply lane is full, this message is dropped and leases do not age, which is right because renewals are
        // blocked too.
        if (_probes.Tick(passed) is { Ticks: > 0 } renewable)
            _to.Apply.TryPost(new ApplyMessage.Renewable(renewable));
        CampaignIfAlone();
        _admission.Expire(now);
        _reads.Expire(now);
        _changes.Tick(_peers.Members, now);
        _peers.Tick(now);
        _retention.Tick(now);
        ProposeOwnAttributes();
        _status.OnTick(_raft);
        _status.CatchUps = _catchUps.Tick(now, _status.Peers);
        _preferred.Tick(now, _status.Peers, _status.CatchUps, IsOutvoted);
        ReleaseHeld();
    }

    private void UpdateHealth()
    {
        // Test for a voter rather than a learner: before its first snapshot, a new member is not in its own membership.
        _status.Suspension = _raft.Membership.IsVoter(_self)
            ? null
            : _suspension ?? (_vitals.LacksDisk ? Suspension.ForDisk : null);
        _raft.Health = _status.Suspension is null ? _vitals.Health : MemberHealth.Sick;
        // No leader hands over to a slow member by choice. But it can be elected, as it must if its log is the longest.
        if (_raft.Health == MemberHealth.Healthy && (IsOutvoted || _damage.IsConfirmed))
            _raft.Health = MemberHealth.Slow;
        _raft.TakesNoEntries = _status.Suspension is { TakesEntries: false };
    }

    private void ProposeOwnAttributes()
    {
        while (_publisher.Next(_peers.Cluster, _raft, _now) is { } command)
            _raft.Propose(command);
    }

    private void ReleaseHeld()
    {
        if (_admission.Held > 0 && !_raft.Leader.IsNone && !_raft.IsTransferring)
            _admission.Release();
    }

    private void ReportUnreachable()
    {
        foreach (var peer in _unreachable)
            _raft.PeerUnreachable(peer);
        _unreachable.Clear();
    }

    // Events of other lanes

    private void OnApplied(LogIndex index)
    {
        _raft.Applied(index);
        _reads.OnApplied(index);
        _retention.OnApplied();
        // The applied entry may have left this member as the only voter. It then becomes the leader at once.
        CampaignIfAlone();
    }

    private void OnMembershipApplied(ConsensusEvent.MembershipApplied applied)
    {
        if (applied.Change is not null)
            _raft.ApplyMembership(applied.Change);
        // A restart reads the membership from the member table, so raft must use the same membership, even during a
        // joint change (N-8, C3).
        Check.That(
            _raft.Membership == MembershipCodec.MembershipOf(applied.Cluster.Members),
            "raft and the member table have the same voters"
        );
        Learn(applied.Cluster);
        CloseIfRemoved();
        _changes.Propose(_peers.Members, _now);
    }

    /// <summary>
    /// Publishes the new members at once, not after the batch: a read in this batch may ask for them, and
    /// <see cref="NodeStatus.AnswersAlone"/> depends on them (N-9).
    /// </summary>
    private void Learn(ClusterState cluster)
    {
        _peers.Update(cluster);
        UpdateLeaderRemoved();
        PublishStatus();
    }

    private void UpdateLeaderRemoved() =>
        _admission.IsLeaderRemoved = _raft.Leader != _self && _peers.Members.IsRemoved(_raft.Leader);

    private void PublishStatus()
    {
        // Raft may have lost its leader since the last Ready. Record the time of that loss now; otherwise the loss
        // would look old, and calls would be refused at once.
        _status.OnLeaderChanged(_raft.Leader, _now);
        _status.Publish(_raft, _peers.Cluster, _admission, _publisher.IsDone);
    }

    private void CampaignIfAlone()
    {
        if (StartedFenced)
            return;
        // Only a follower campaigns here. A candidate's election is already in progress, even while its vote is being
        // written to disk.
        var isLeaderless = _raft.Role == RaftRole.Follower && _raft.Leader.IsNone;
        if (isLeaderless && _raft.Membership is { IsJoint: false, Voters: [var only] } && only == _self)
            _raft.Campaign();
    }

    private void CloseIfRemoved()
    {
        if (!_peers.Members.IsRemoved(_self) || _status.IsRemoved)
            return;
        _status.IsRemoved = true;
        _admission.Close(EtcdErrors.Stopped);
    }

    private void OnRemovalReported(MemberId by)
    {
        // Only a known member may report that this member was removed.
        if (_peers.Members.Find(by) is null)
            return;
        _status.IsRemoved = true;
        _admission.Close(EtcdErrors.Stopped);
    }

    private void OnSnapshotArrived(ConsensusEvent.SnapshotArrived arrived)
    {
        if (_offered is null && _raft.OfferSnapshot(arrived.Snapshot, arrived.From, arrived.Term))
            _offered = (arrived.Snapshot, arrived.Path);
        else
            _to.Background.Post(new BackgroundMessage.DropSnapshot(arrived.Path));
    }

    private void OnSnapshotInstalled(ConsensusEvent.SnapshotInstalled installed)
    {
        // Tell the Log lane first: it must record the snapshot before any entry that follows it.
        _to.Log.Post(new LogMessage.MarkSnapshot(installed.Snapshot.Index, installed.Snapshot.Term));
        _admission.OnSnapshotInstalled();
        _raft.SnapshotInstalled(installed.Snapshot);
        _offered = null;
        Learn(installed.Cluster);
        CloseIfRemoved();
        OnApplied(installed.Snapshot.Index);
    }

    // The output of raft

    private void ProcessReady(Ready ready)
    {
        foreach (var traced in ready.TraceEvents)
            _trace.Emit(traced);
        if (ready.LeaderChanged)
            OnLeaderChanged();
        for (var i = 0; i < ready.AppendsFromDisk.Count; i++)
            _to.Log.Post(new LogMessage.SendAppends(ready.AppendsFromDisk[i]));
        foreach (var message in ready.MessagesNow)
            Send(message);
        ToLog(ready);
        if (ready.SnapshotToInstall is { } snapshot)
            Install(snapshot);
        if (ready.EntriesToApply.Count > 0)
            ToApply(ready);
        foreach (var state in ready.ReadStates)
            _reads.OnReadState(state, _raft.AppliedIndex);
        foreach (var context in ready.ReadsRefused)
            _reads.OnRefused(context);
        if (ready.LeaderChanged && _raft.Role != RaftRole.Leader)
            _reads.FailLeaseRequests();
        foreach (var peer in ready.SnapshotsToSend)
        {
            _retention.OnSnapshotBegun(peer);
            _to.Background.Post(
                new BackgroundMessage.SendSnapshot(peer, _raft.Term, SnapshotSender.RankOf(_peers.Members.Find(peer)))
            );
        }
    }

    private void Send(in RaftMessage message)
    {
        // Raft must learn that an append was lost, or it would continue to send the entries after it.
        if (!_sender.Send(message) && message.Kind == RaftMessageKind.Append)
            _unreachable.Add(message.To);
    }

    private void ToLog(Ready ready)
    {
        if (!ready.NeedsPersist)
        {
            // A new commit index alone is not worth a write. It is written with the next change, and a restart finds it
            // again (R11).
            _unwrittenState = ready.HardState ?? _unwrittenState;
            foreach (var message in ready.MessagesAfterPersist)
                Send(message);
            return;
        }

        var state = ready.HardState ?? _unwrittenState;
        _unwrittenState = null;
        _to.Log.Post(
            new LogMessage.Append(state, [.. ready.EntriesToAppend], [.. ready.MessagesAfterPersist], ready.PersistMark)
        );
    }

    private void ToApply(Ready ready)
    {
        // Clear AnswersAlone first, so that reads wait for these entries (N-9). The Apply lane may tell a client about
        // a lease before it has published them.
        if (_status.Status.AnswersAlone)
            PublishStatus();
        _to.Apply.Post(new ApplyMessage.Entries([.. ready.EntriesToApply]));
        _admission.OnCommitted(ready.EntriesToApply);
        _catchUps.OnCommitted(ready.EntriesToApply);
    }

    private void Install(in SnapshotMetadata snapshot)
    {
        Check.That(
            _offered is { } offered && offered.Snapshot.Index == snapshot.Index,
            "raft installs only the offered snapshot"
        );
        _to.Background.Post(new BackgroundMessage.AdoptSnapshot(snapshot, _offered.Value.Path));
    }

    private void OnLeaderChanged()
    {
        _status.OnLeaderChanged(_raft.Leader, _now);
        UpdateLeaderRemoved();
        _reads.AskSoon();
        var leads = _raft.Role == RaftRole.Leader;
        var leadership = (_raft.Term, leads);
        if (leadership != _leadership)
        {
            _to.Apply.Post(new ApplyMessage.Leadership(_raft.Term, leads));
            if (leads)
                _retention.OnElected();
        }
        _leadership = leadership;
        ReleaseHeld();
    }

    // Answers

    /// <summary>
    /// Continues a read or lease request, once this member has applied everything that was committed when the request
    /// arrived.
    /// </summary>
    public void Confirmed(in ReadWaiter waiter)
    {
        if (waiter.Lease is null)
            _replies.Complete(waiter.Request, Reply.Done(waiter.Request));
        else if (_raft.Role != RaftRole.Leader)
            Refused(waiter.Request, EtcdErrors.NotLeader);
        else if (_to.Apply.Waiting >= _options.WaitingReadsMax)
            Refused(waiter.Request, Overload.Apply.Error);
        else
            _to.Apply.Post(new ApplyMessage.Lease(waiter.Request, waiter.Lease, _raft.Term));
    }

    public void Failed(in ReadWaiter waiter, EtcdError error)
    {
        _status.ReadsFailed++;
        if (error == EtcdErrors.Timeout)
            _status.ReadsTimedOut++;
        Refused(waiter.Request, error);
    }

    public void Refused(RequestId request, EtcdError error) =>
        _replies.Complete(request, Reply.Refused(request, error));

    public void Dropped(MemberId from, string what) =>
        _trace.Emit(new TraceEvent(TraceKind.PeerFrameRefused, from.Value, Detail: what));
}
