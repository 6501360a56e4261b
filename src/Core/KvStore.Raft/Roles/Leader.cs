using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// Orders proposals, sends them to the peers, counts how many members have them on disk, and commits them. Each call
/// only notes that messages are due. They are sent once per Ready, so that a thousand proposals need only a few
/// messages.
/// </summary>
internal sealed class Leader(RaftCore core) : IRole
{
    /// <summary>
    /// A leader that is not sick accepts proposals up to this multiple of <see cref="RaftOptions.BacklogBytesMax"/>, so
    /// that a burst of large values is not refused.
    /// </summary>
    private const int BacklogFactor = 4;

    /// <summary>
    /// After being sick for this many election timeouts in a row, a leader hands over even to a slow member.
    /// </summary>
    private const int SickTimeoutsMax = 5;

    private readonly ProgressTable _peers = new(core.Options);
    private readonly ReadIndexQueue _reads = new(core.Options);
    private int _heartbeatElapsed;

    // Ticks until a sick leader retries a hand-over. A transfer blocks proposals, so they need time between failed
    // transfers.
    private int _handOverBackoffTicks;
    private long _sickTicks;

    // A membership change may be proposed only when everything up to this index is applied (RAFT-12).
    private LogIndex _membershipPending;

    // The index of the applied change that removed this leader. It keeps leading until the other members know that the
    // change is committed.
    private LogIndex? _leavesAfter;

    /// <summary>The size of the uncommitted entries: their data, plus a fixed overhead for each.</summary>
    public long UncommittedBytes => core.Role == RaftRole.Leader ? core.Log.UncommittedBytes : 0;

    /// <summary>
    /// The last entry that was sent to every peer in state Replicate. Other peers do not count, because they may be
    /// down for long.
    /// </summary>
    public LogIndex SentToAll
    {
        get
        {
            var sent = core.Log.LastIndex;
            foreach (var peer in _peers.All)
            {
                if (peer.Member != core.Self && peer.State == ReplicationState.Replicate)
                    sent = LogIndex.Min(sent, peer.Next.Previous);
            }

            return sent;
        }
    }

    public MemberId Transferee { get; private set; }

    /// <summary>
    /// True if a change has removed this leader. It refuses proposals, and waits until the other members know of the
    /// change (RAFT-16).
    /// </summary>
    public bool IsLeaving => _leavesAfter is not null;

    public ReadOnlySpan<Progress> Peers => _peers.All;

    public int PendingReads => _reads.Count;

    public (ulong Sent, ulong Answered) Rounds => (_reads.LatestRound, _peers.QuorumRound(_reads.LatestRound));

    public Progress? Successor => _peers.Successor(core.Log.Committed);

    private bool HasCommittedInTerm => core.Log.TermAt(core.Log.Committed) == core.Term;

    public void Enter()
    {
        var log = core.Log;
        _heartbeatElapsed = 0;
        _handOverBackoffTicks = 0;
        _sickTicks = 0;
        Transferee = MemberId.None;
        _leavesAfter = null;
        _peers.Reset(core.Membership, log.LastIndex);
        _membershipPending = log.LastIndex;
        Append(LogEntryKind.Empty, default);
        OnPersisted();
    }

    public void Tick()
    {
        core.ElectionElapsed++;
        _heartbeatElapsed++;
        if (core.ElectionElapsed >= core.Options.ElectionTicksMin)
        {
            core.ElectionElapsed = 0;
            if (core.Options.CheckQuorum && !_peers.TakeQuorumActive())
            {
                core.Trace(TraceKind.SteppedDownWithoutQuorum, core.Term.Value);
                core.BecomeFollower(core.Term, MemberId.None);
                return;
            }

            AbortTransfer();
        }

        HandOverIfSick();
        foreach (var peer in _peers.All)
            peer.Tick();
        if (_heartbeatElapsed >= core.Options.HeartbeatTicks)
            SendHeartbeats();
    }

    public void Step(in RaftMessage message)
    {
        switch (message.Kind)
        {
            case RaftMessageKind.Append:
            case RaftMessageKind.Heartbeat:
            case RaftMessageKind.Commit:
                core.Refuse(message.From, "another leader in this term");
                return;
            case RaftMessageKind.Propose:
                OnPropose(message);
                return;
            case RaftMessageKind.ReadIndex:
                OnReadIndex(message);
                return;
            case RaftMessageKind.TransferLeadership:
                TransferLeadership(message.Target);
                return;
        }

        if (_peers.Find(message.From) is not { } peer)
            return;
        peer.Heard();
        if (message.Kind == RaftMessageKind.AppendResponse)
            OnAppendResponse(peer, message);
        else if (message.Kind == RaftMessageKind.HeartbeatResponse)
            OnHeartbeatResponse(peer, message);
    }

    public ProposeResult Propose(LogEntryKind kind, ReadOnlyMemory<byte> data, bool leaderOnly)
    {
        if (!Transferee.IsNone || IsLeaving)
            return ProposeResult.Transferring;
        if (kind == LogEntryKind.Membership && (_membershipPending > core.Log.Applied || !HasCommittedInTerm))
            return ProposeResult.MembershipChangePending;
        if (kind == LogEntryKind.Membership && data.IsEmpty != core.Membership.IsJoint)
            return ProposeResult.InvalidMembershipChange;
        // With nothing uncommitted, a proposal of any size is accepted; otherwise a large one could never succeed.
        var cost = data.Length + LogEntry.OverheadBytes;
        if (UncommittedBytes > 0 && UncommittedBytes + cost > core.Options.UncommittedBytesMax)
            return ProposeResult.Overloaded;
        var backlogFactor = core.Health == MemberHealth.Sick ? 1 : BacklogFactor;
        if (core.Log.BacklogBytes > core.Options.BacklogBytesMax * backlogFactor)
            return ProposeResult.Overloaded;
        Append(kind, data);
        return ProposeResult.Accepted;
    }

    public bool RequestRead(ulong context) => _reads.TryAdd(new ReadRequest(context, MemberId.None, ReadToken.None));

    /// <summary>Starts a new round of heartbeats, so that answers to earlier ones do not count.</summary>
    public ulong CallRoll()
    {
        SendHeartbeats();
        return _reads.LatestRound;
    }

    public MemberHealth BestHealthWithout(MemberId member)
    {
        var best = member == core.Self ? MemberHealth.Sick : core.Health;
        foreach (var peer in _peers.All)
        {
            var isOtherVoter = peer.Member != member && peer.Member != core.Self && !peer.IsLearner;
            if (isOtherVoter && peer.IsPrompt && peer.Health < best)
                best = peer.Health;
        }

        return best;
    }

    public bool HasAnswered(MemberId member, ulong round) =>
        _peers.Find(member) is { IsWorking: true } peer && peer.RoundAnswered >= round;

    public bool TransferLeadership(MemberId to)
    {
        if (to == core.Self || !core.Membership.IsVoter(to) || _peers.Find(to) is not { } peer)
            return false;
        if (Transferee == to)
            return true;
        // Refuse a target that does not answer, is sick or needs a snapshot: it would not catch up during the
        // transfer, which blocks proposals (R13).
        var needsSnapshot = peer.State == ReplicationState.Snapshot || peer.Match.Next < core.Log.FirstIndex;
        if (!Transferee.IsNone || !peer.IsWorking || needsSnapshot)
            return false;
        Transferee = to;
        core.ElectionElapsed = 0;
        core.Trace(TraceKind.LeadershipTransferStarted, to.Value, peer.Match.Value);
        HandOverIfCaughtUp(peer);
        return true;
    }

    public void OnPersisted()
    {
        _peers.Find(core.Self)?.OwnLogPersisted(core.Log.Tail.Persisted);
        TryCommit();
    }

    public void Flush()
    {
        if (HasCommittedInTerm && _reads.TryStartRound(core.Log.Committed))
            SendHeartbeats();
        AnswerReads();
        foreach (var peer in _peers.All)
        {
            if (peer.Member != core.Self)
                SendEntries(peer);
        }
    }

    public void Leave()
    {
        _reads.Abandon(core.Out.RefusedList);
        Transferee = MemberId.None;
    }

    /// <summary>
    /// Called when a membership change is applied. A removed leader continues, without its own vote, until a quorum of
    /// the other members knows that the change is committed (R20). Otherwise they might need its vote to elect another
    /// leader.
    /// </summary>
    public void OnMembershipChanged()
    {
        _peers.Change(core.Membership, core.Log.LastIndex);
        if (!Transferee.IsNone && !core.Membership.IsVoter(Transferee))
            AbortTransfer();
        // Wait for the index of the membership change itself, not of a later entry: members sync their commit index
        // when it reaches a change, but may not sync a later one.
        _leavesAfter = core.Membership.IsVoter(core.Self)
            ? null
            : core.Log.LastMembershipWithin(core.Log.Applied, core.Log.Committed) ?? _membershipPending;
        if (_leavesAfter is not null)
            SendHeartbeats();
        TryCommit();
    }

    public void OnApplied()
    {
        var mustLeaveJoint = core.Membership.IsJoint && core.Membership.AutoLeave;
        if (mustLeaveJoint && _membershipPending <= core.Log.Applied && HasCommittedInTerm)
            Append(LogEntryKind.Membership, default);
    }

    public void OnUnreachable(MemberId member) => _peers.Find(member)?.Unreachable();

    public void OnSentFromDisk(in RaftMessage first, ReadOnlySpan<(LogIndex Last, long Bytes)> sent) =>
        _peers.Find(first.To)?.SentFromDisk(sent, first.Commit);

    public void OnSnapshotSent(MemberId member, LogIndex index, bool delivered) =>
        _peers.Find(member)?.SnapshotSent(LogIndex.Min(index, core.Log.LastIndex), delivered);

    public void SendSnapshotToLearner(MemberId member)
    {
        if (_peers.Find(member) is not { IsLearner: true, IsAlive: true, State: not ReplicationState.Snapshot } peer)
            return;
        var isBehindLog = core.Log.TermAt(peer.Next.Previous) is null;
        var refusesEntries = peer.IsFull && peer.Match < core.Log.Applied;
        if (isBehindLog || refusesEntries)
            SendSnapshot(peer);
    }

    // A sick leader transfers its leadership (RAFT-19). If the other voters are slow too, it keeps leading, because an
    // election would take long and gain nothing.
    private void HandOverIfSick()
    {
        if (_handOverBackoffTicks > 0)
            _handOverBackoffTicks--;
        _sickTicks = core.Health == MemberHealth.Sick ? _sickTicks + 1 : 0;
        if (_sickTicks == 0 || _handOverBackoffTicks > 0 || !Transferee.IsNone || IsLeaving)
            return;
        var isSickForLong = _sickTicks > SickTimeoutsMax * core.Options.ElectionTicksMin;
        var worst = isSickForLong ? MemberHealth.Slow : MemberHealth.Healthy;
        if (Successor is not { IsPrompt: true } next || next.Health > worst)
            return;
        if (_peers.CanElect(worst, withOwnVote: !core.IsPersisting) && TransferLeadership(next.Member))
            _handOverBackoffTicks = core.Options.ElectionTicksMin * 3 / 2;
    }

    private void Append(LogEntryKind kind, ReadOnlyMemory<byte> data)
    {
        var entry = new LogEntry(core.Term, core.Log.LastIndex.Next, kind, data);
        core.Log.Append(entry);
        if (kind == LogEntryKind.Membership)
            _membershipPending = entry.Index;
    }

    private void OnPropose(in RaftMessage message)
    {
        if (message.LogTerm != Term.Zero && message.LogTerm != core.Term)
            return;
        // A refused proposal is dropped. Forwarding guarantees nothing: the proposer waits for the applied entry or
        // gives up.
        foreach (ref readonly var entry in message.Entries.Span)
            Propose(entry.Kind, entry.Data, leaderOnly: false);
    }

    // RAFT-24: the request shows that its sender was still in this term after the read began, as the answer to a
    // heartbeat would. If the two members are a quorum, no later term had a leader then.
    private void OnReadIndex(in RaftMessage message)
    {
        var request = new ReadRequest(0, message.From, message.Token);
        var isConfirmed = message.LogTerm == core.Term && _peers.IsQuorumWith(message.From);
        // A paused follower may lack entries that the read needs, and gets them only after it answers a heartbeat.
        var isPaused = _peers.Find(message.From) is { IsPaused: true };
        if (isConfirmed && HasCommittedInTerm && !isPaused)
            Answer(request, core.Log.Committed);
        else
            _reads.TryAdd(request);
    }

    private void OnAppendResponse(Progress peer, in RaftMessage message)
    {
        if (message.Index > core.Log.LastIndex)
        {
            core.Refuse(message.From, "an acknowledgement of entries that were not sent");
            return;
        }

        if (message.Reject)
        {
            peer.Rejected(message.Index, core.Log.LastWithTermAtMost(message.HintIndex, message.LogTerm));
            return;
        }

        if (peer.Accepted(message.Index, core.Log.FirstIndex))
            TryCommit();
        HandOverIfCaughtUp(peer);
    }

    private void OnHeartbeatResponse(Progress peer, in RaftMessage message)
    {
        // The answer counts only if this leader sent that round in its current term. It then proves that the peer still
        // follows (RAFT-9).
        var isOwnRound = message.Token.Epoch == core.Term.Value && message.Token.Sequence <= _reads.LatestRound;
        var round = isOwnRound ? message.Token.Sequence : 0;
        peer.Reported(message.Health, message.IsFull);
        peer.HeartbeatAnswered(round, message.Commit, core.Log.LastIndex);
        AnswerReads();
        LeaveIfKnown();
    }

    private void LeaveIfKnown()
    {
        if (_leavesAfter is not { } index || _peers.QuorumCommit() < index)
            return;
        Flush();
        // Ask the member with the longest log to campaign, because it can win at once. Safety does not depend on this.
        (ulong, int) Rank(Progress peer) => (peer.Match.Value, core.Options.PriorityOf(peer.Member));
        Progress? successor = null;
        foreach (var peer in _peers.All)
        {
            if (peer.IsLearner || peer.Health == MemberHealth.Sick || peer.CommitKnown < index)
                continue;
            if (successor is null || Rank(peer).CompareTo(Rank(successor)) > 0)
                successor = peer;
        }

        if (successor is not null)
            core.Send(core.To(successor.Member, RaftMessageKind.TimeoutNow) with { Index = successor.Match });
        _leavesAfter = null;
        core.BecomeFollower(core.Term, MemberId.None);
    }

    // An entry of an earlier term is committed only together with a later entry of this leader's term (raft paper
    // §5.4.2; RAFT-7).
    private void TryCommit()
    {
        var log = core.Log;
        var reached = LogIndex.Min(_peers.QuorumMatch(), log.LastIndex);
        if (reached <= log.Committed || log.TermAt(reached) != core.Term)
            return;
        log.CommitTo(reached);
    }

    private void SendEntries(Progress peer)
    {
        var log = core.Log;
        while (!peer.IsPaused && peer.NeedsMessage(log.LastIndex, log.Committed))
        {
            var previous = peer.Next.Previous;
            if (log.TermAt(previous) is not { } previousTerm)
            {
                NeedSnapshot(peer);
                return;
            }

            if (peer.NeedsOnlyCommit(log.LastIndex))
            {
                SendCommit(peer);
                return;
            }

            var append = core.To(peer.Member, RaftMessageKind.Append) with
            {
                Index = previous,
                LogTerm = previousTerm,
                Commit = log.Committed,
            };
            if (peer.IsProbeOpen || peer.Inflights.IsFull || peer.Next < log.FirstLoaded)
            {
                if (!TrySendFromDisk(peer, append) && peer.MustSend)
                    AskForAnswer(peer, append);
                return;
            }

            var entries = peer.Next <= log.LastIndex ? log.Slice(peer.Next, core.Options.AppendBytesMax) : default;
            core.Send(append with { Entries = entries });
            long bytes = 0;
            foreach (ref readonly var entry in entries.Span)
                bytes += entry.CostBytes;
            peer.Sent(previous + (ulong)entries.Length, bytes, log.Committed);
        }
    }

    /// <summary>
    /// Requests appends from the log on disk. False if the peer must answer first. Probes get no entries from disk,
    /// because they may be repeated with every heartbeat.
    /// </summary>
    private bool TrySendFromDisk(Progress peer, in RaftMessage append)
    {
        var options = core.Options;
        var appends = Math.Min(options.AppendsFromDiskMax, options.InflightMessagesMax) - peer.Inflights.Count;
        if (peer.State != ReplicationState.Replicate || peer.Inflights.IsFull || appends <= 0)
            return false;
        var bytes = options.InflightBytesMax - peer.Inflights.Bytes;
        core.Out.FromDiskList.Add(
            new DiskAppends(append, core.Log.FirstLoaded.Previous, options.AppendBytesMax, appends, bytes)
        );
        peer.AwaitDisk();
        return true;
    }

    // Sends an empty append, whose answer shows whether earlier appends were lost. More entries would only fill the
    // queue of a slow link.
    private void AskForAnswer(Progress peer, in RaftMessage append)
    {
        core.Send(append);
        peer.Sent(append.Index, 0, append.Commit);
    }

    private void SendCommit(Progress peer)
    {
        var index = LogIndex.Min(core.Log.Committed, peer.Next.Previous);
        core.Send(
            core.To(peer.Member, RaftMessageKind.Commit) with
            {
                Index = index,
                LogTerm = core.Log.TermAt(index)!.Value,
            }
        );
        peer.CommitWasSent(index);
    }

    private void NeedSnapshot(Progress peer)
    {
        // Send no snapshot to a peer that is silent or sick: it would only keep the snapshot open.
        if (peer.IsWorking)
            SendSnapshot(peer);
    }

    private void SendSnapshot(Progress peer)
    {
        core.Trace(TraceKind.PeerNeedsSnapshot, peer.Member.Value, peer.Next.Value);
        peer.SnapshotNeeded();
        core.Out.SnapshotList.Add(peer.Member);
    }

    private void SendHeartbeats()
    {
        _heartbeatElapsed = 0;
        var token = new ReadToken(core.Term.Value, _reads.NextRound());
        foreach (var peer in _peers.All)
        {
            if (peer.Member == core.Self)
                continue;
            core.Send(
                core.To(peer.Member, RaftMessageKind.Heartbeat) with
                {
                    Commit = LogIndex.Min(core.Log.Committed, peer.Match),
                    Token = token,
                    HintIndex = core.NeededFrom,
                    Health = BestHealthWithout(peer.Member),
                }
            );
        }
    }

    private void AnswerReads()
    {
        if (_reads.RoundCount == 0)
            return;
        var confirmed = _peers.QuorumRound(_reads.LatestRound);
        while (_reads.TryTakeConfirmed(confirmed, out var index, out var requests))
        {
            foreach (var request in requests)
                Answer(request, index);
            _reads.Recycle(requests);
        }
    }

    private void Answer(in ReadRequest request, LogIndex index)
    {
        if (request.From.IsNone)
        {
            core.Out.ReadList.Add(new ReadState(request.Context, index));
            return;
        }

        core.Send(
            new RaftMessage
            {
                Kind = RaftMessageKind.ReadIndexResponse,
                From = core.Self,
                To = request.From,
                Index = index,
                LogTerm = core.Log.TermAt(index) ?? Term.Zero,
                Token = request.Token,
            }
        );
    }

    private void HandOverIfCaughtUp(Progress peer)
    {
        if (peer.Member == Transferee && peer.Match == core.Log.LastIndex)
            core.Send(core.To(peer.Member, RaftMessageKind.TimeoutNow) with { Index = core.Log.LastIndex });
    }

    private void AbortTransfer()
    {
        if (Transferee.IsNone)
            return;
        core.Trace(TraceKind.LeadershipTransferAborted, Transferee.Value);
        Transferee = MemberId.None;
    }
}
