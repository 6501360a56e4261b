using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>Accepts entries from the leader, and forwards proposals and reads to it.</summary>
internal sealed class Follower(RaftCore core, ulong readEpoch) : IRole
{
    private readonly ForwardedReads _reads = new(core.Options, readEpoch);
    private readonly List<LogEntry> _proposals = [];
    private long _proposalBytes;
    private bool _areProposalsOfTerm;

    // Lets one append exceed UncommittedBytesMax. Set by a heartbeat that committed nothing, cleared when entries are
    // stored.
    private bool _mayExceedUncommittedMax;

    public int PendingReads => _reads.Count;

    /// <summary>The health of the healthiest other voter, from the leader's last heartbeat.</summary>
    public MemberHealth HealthOfOthers { get; private set; }

    /// <summary>
    /// True if this follower must refuse appends (RAFT-20). Refusals for unapplied or unpersisted entries end without
    /// further appends. Those for uncommitted bytes might not, because a new leader may commit nothing until this
    /// follower has stored its whole log. So that limit sometimes lets one append through.
    /// </summary>
    private bool IsFull =>
        core.TakesNoEntries
        || core.Log.BacklogBytes > core.Options.BacklogBytesMax
        || core.Log.Tail.OutstandingCount > core.Options.UnpersistedReadiesMax
        || (core.Log.UncommittedBytes > core.Options.UncommittedBytesMax && !_mayExceedUncommittedMax);

    public void Tick()
    {
        // A slow member, or one with the lowest leader priority (LastResort), waits half an election timeout longer, so
        // that a healthy or preferred member campaigns first.
        var delay = core.Options.ElectionTicksMin / 2;
        var isLastResort = core.Options.PriorityOf(core.Self) == LeaderPriority.LastResort;
        var hasRunOut =
            core.TickElectionTimer(ticksIfSlow: delay)
            && (!isLastResort || core.ElectionElapsed >= core.ElectionTimeout + delay);
        var hasYielded = core.ElectionElapsed >= core.ElectionTimeout && core.TryYieldToEarlierRequest();
        if (hasRunOut && !hasYielded && core.MayCampaign)
            core.StartElection(force: false);
        else if (core.ElectionElapsed >= core.ElectionTimeout && !core.MayCampaign)
            core.ForgetLeader();
        else if (!core.Leader.IsNone && _reads.TryRetry(out var token))
            AskLeader(token);
    }

    public void Step(in RaftMessage message)
    {
        switch (message.Kind)
        {
            case RaftMessageKind.Append when core.FollowLeader(message.From):
                OnAppend(message);
                break;
            case RaftMessageKind.Heartbeat when core.FollowLeader(message.From):
                OnHeartbeat(message);
                break;
            case RaftMessageKind.Commit when core.FollowLeader(message.From):
                OnCommit(message);
                break;
            case RaftMessageKind.TimeoutNow when message.Index <= core.Log.LastIndex && core.MayCampaign:
                core.StartElection(force: true);
                break;
            case RaftMessageKind.ReadIndexResponse:
                OnReadIndexResponse(message);
                break;
            case RaftMessageKind.ReadIndex:
                core.Send(
                    new RaftMessage
                    {
                        Kind = RaftMessageKind.ReadIndexResponse,
                        From = core.Self,
                        To = message.From,
                        Token = message.Token,
                        Reject = true,
                    }
                );
                break;
        }
    }

    public ProposeResult Propose(LogEntryKind kind, ReadOnlyMemory<byte> data, bool leaderOnly)
    {
        if (core.Leader.IsNone || leaderOnly)
            return ProposeResult.NoLeader;
        if (_proposalBytes >= core.Options.UncommittedBytesMax)
            return ProposeResult.Overloaded;
        var entry = new LogEntry(default, default, kind, data);
        _proposals.Add(entry);
        _proposalBytes += entry.CostBytes;
        return ProposeResult.Forwarded;
    }

    public ProposeResult ForwardInTerm(ReadOnlyMemory<byte> command)
    {
        var result = Propose(LogEntryKind.Command, command, leaderOnly: false);
        _areProposalsOfTerm |= result == ProposeResult.Forwarded;
        return result;
    }

    public bool RequestRead(ulong context) => !core.Leader.IsNone && _reads.TryAdd(context);

    public bool TransferLeadership(MemberId to)
    {
        if (core.Leader.IsNone || !core.Membership.IsVoter(to))
            return false;
        core.Send(
            new RaftMessage
            {
                Kind = RaftMessageKind.TransferLeadership,
                From = core.Self,
                To = core.Leader,
                Target = to,
            }
        );
        return true;
    }

    public void OnPersisted() { }

    public void Flush()
    {
        if (core.Leader.IsNone)
            return;
        SendProposals();
        if (_reads.TryAsk(out var token))
            AskLeader(token);
    }

    public void Leave()
    {
        if (!core.Leader.IsNone)
            SendProposals();
        _reads.Abandon(core.Out.RefusedList);
    }

    private void OnAppend(in RaftMessage message)
    {
        // Drop the append if a snapshot is about to replace the log, or if this member is full. The leader learns why
        // from the answer to the snapshot or to its next heartbeat.
        if (core.Installing is not null || IsFull)
            return;
        var committedTerm = message.Index <= core.Log.Committed ? core.Log.TermAt(message.Index) : null;
        if (committedTerm is { } term && term != message.LogTerm)
        {
            core.EnterQuarantine(message.From, message.Index, "the leader's log does not match a committed entry");
            return;
        }

        if (message.Index < core.Log.Committed)
            Acknowledge(core.Log.Committed);
        else if (core.Log.Matches(message.Index, message.LogTerm))
            Accept(message);
        else
            RejectAppend(message);
    }

    private void OnCommit(in RaftMessage message)
    {
        // If the entry is missing here, its append was lost and will be sent again.
        if (core.Installing is null && core.Log.Matches(message.Index, message.LogTerm))
            core.Log.CommitTo(message.Index);
    }

    private void Accept(in RaftMessage message)
    {
        Store(message.Entries.Span);
        var last = message.Index + (ulong)message.Entries.Length;
        core.Log.CommitTo(LogIndex.Min(message.Commit, last));
        Acknowledge(last);
    }

    /// <summary>Skips existing entries, removes entries that do not match, and appends the rest.</summary>
    private void Store(ReadOnlySpan<LogEntry> entries)
    {
        var log = core.Log;
        foreach (ref readonly var entry in entries)
        {
            if (log.Matches(entry.Index, entry.Term))
                continue;
            if (entry.Index <= log.LastIndex)
                log.TruncateAfter(entry.Index.Previous);
            log.Append(entry);
            _mayExceedUncommittedMax = false;
        }
    }

    private void Acknowledge(LogIndex index) =>
        core.Send(core.To(core.Leader, RaftMessageKind.AppendResponse) with { Index = index });

    // The rejection carries a hint, with which the leader skips whole terms that cannot match (raft paper §5.3).
    private void RejectAppend(in RaftMessage message)
    {
        var hint = core.Log.LastWithTermAtMost(LogIndex.Min(message.Index, core.Log.LastIndex), message.LogTerm);
        core.Send(
            core.To(message.From, RaftMessageKind.AppendResponse) with
            {
                Reject = true,
                Index = message.Index,
                HintIndex = hint,
                LogTerm = core.Log.TermAt(hint) ?? Term.Zero,
            }
        );
    }

    private void OnHeartbeat(in RaftMessage message)
    {
        if (message.Commit > core.Log.LastIndex)
        {
            // The leader never sends a commit index above the entries that this member acknowledged. So acknowledged
            // entries are lost (R10).
            core.EnterQuarantine(message.From, message.Commit, "the log has lost entries that it acknowledged");
            return;
        }

        core.NeededFrom = message.HintIndex;
        HealthOfOthers = message.Health;
        // A snapshot is about to replace this log, so nothing more is committed in it.
        if (core.Installing is null)
        {
            var hasCommittedMore = core.Log.CommitTo(message.Commit);
            _mayExceedUncommittedMax = !hasCommittedMore && !core.IsPersisting;
        }
        core.Send(
            core.To(message.From, RaftMessageKind.HeartbeatResponse) with
            {
                Token = message.Token,
                Commit = core.Log.Tail.PersistedCommit,
                Health = core.Health,
                IsFull = IsFull,
            }
        );
    }

    private void OnReadIndexResponse(in RaftMessage message)
    {
        // A rejection means that the receiver is not the leader. The read is sent again when the leader is known.
        if (message.Reject)
            return;
        // A read index is committed. The Commit message that says so may be lost, or wait behind large appends.
        if (message.LogTerm != Term.Zero)
            OnCommit(message);
        _reads.Answered(message.Token, message.Index, core.Out.ReadList);
    }

    private void AskLeader(ReadToken token) =>
        core.Send(
            new RaftMessage
            {
                Kind = RaftMessageKind.ReadIndex,
                From = core.Self,
                To = core.Leader,
                LogTerm = core.Term,
                Token = token,
            }
        );

    private void SendProposals()
    {
        if (_proposals.Count == 0)
            return;
        var all = _proposals.ToArray();
        var term = _areProposalsOfTerm ? core.Term : Term.Zero;
        _proposals.Clear();
        _proposalBytes = 0;
        _areProposalsOfTerm = false;
        for (var start = 0; start < all.Length; )
        {
            var end = start + 1;
            long bytes = all[start].CostBytes;
            for (; end < all.Length && bytes + all[end].CostBytes <= core.Options.AppendBytesMax; end++)
                bytes += all[end].CostBytes;
            core.Send(
                new RaftMessage
                {
                    Kind = RaftMessageKind.Propose,
                    From = core.Self,
                    To = core.Leader,
                    LogTerm = term,
                    Entries = all.AsMemory(start, end - start),
                }
            );
            start = end;
        }
    }
}
