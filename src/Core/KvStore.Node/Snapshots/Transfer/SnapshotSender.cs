using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Sends the leader's snapshots, a few at a time, while other requests wait. A request replaces an earlier one for the
/// same member. Only the last request is answered, because raft would mistake the earlier one's failure for the later
/// one's.
/// </summary>
/// <remarks>
/// If all slots are taken, a member with a better <see cref="SnapshotRank"/> evicts a running transfer, which restarts
/// later.
/// </remarks>
internal sealed class SnapshotSender(
    NodeOptions options,
    MemberId self,
    StoreCatalog catalog,
    KnownDamage damage,
    Func<bool> isOutvoted,
    PeerSender sender,
    Outbox<ConsensusMessage> consensus,
    ITraceSink trace,
    ulong firstId
)
{
    /// <summary>
    /// The backoff for a member with a full disk grows over this many failures in a row, to about a minute.
    /// </summary>
    private const int DiskFullCountMax = 6;

    /// <summary>
    /// After this many failed snapshot transfers in a row, a member's transfer may no longer evict another transfer.
    /// The other transfer may be for the new member that replaces the failing one.
    /// </summary>
    private const int FailuresMax = 3;

    private readonly List<BackgroundMessage.SendSnapshot> _waiting = [];
    private readonly SortedDictionary<MemberId, (Instant Due, int DiskFullCount, int Failures)> _backoffs = [];
    private readonly List<OutgoingSnapshot> _active = [];
    private ulong _id = firstId;

    public bool HasWork => _waiting.Count + _active.Count > 0;

    private bool IsFull => _active.Count == options.SnapshotSendsMax;

    public static SnapshotRank RankOf(Member? member) =>
        member switch
        {
            { IsReadReplica: true } => SnapshotRank.ReadReplica,
            { IsLearner: true } => SnapshotRank.Learner,
            _ => SnapshotRank.Voter,
        };

    public void Begin(BackgroundMessage.SendSnapshot request, IOrderedStore store, Instant now)
    {
        _waiting.RemoveAll(earlier => earlier.To == request.To);
        if (_active.Find(outgoing => outgoing.To == request.To) is { } replaced)
            Interrupt(replaced, "replaced by a later snapshot");
        _waiting.Add(request);
        Start(store, now);
    }

    /// <summary>Handles an answer from a receiver. False if the part is not an answer.</summary>
    public bool OnPart(MemberId from, SnapshotPart part, Instant now)
    {
        if (part is not (SnapshotPart.Received or SnapshotPart.Complete or SnapshotPart.Refused))
            return false;
        // An answer to a finished transfer is only late, not wrong.
        if (_active.Find(outgoing => outgoing.To == from && outgoing.Id == part.Id) is { } outgoing)
            outgoing.OnAnswer(part, now);
        return true;
    }

    /// <summary>Sends as much as the windows allow, and ends the transfers that are over.</summary>
    public void Advance(Instant now)
    {
        for (var i = _active.Count - 1; i >= 0; i--)
        {
            var outgoing = _active[i];
            if (outgoing.Outcome is null && isOutvoted())
            {
                Discard(outgoing);
                Report(outgoing.To, outgoing.Snapshot.Index, CatchUpProblem.LeaderSuspected, now);
                continue;
            }

            try
            {
                outgoing.Advance(now);
            }
            catch (StorageException unreadable)
            {
                Discard(outgoing);
                Report(outgoing.To, outgoing.Snapshot.Index, ProblemOfRead(unreadable), now, unreadable.Message);
                continue;
            }

            if (outgoing.Outcome is not { } outcome)
                continue;
            Discard(outgoing);
            Report(outgoing.To, outgoing.Snapshot.Index, outcome, now);
        }
    }

    public void Tick(Instant now, IOrderedStore store)
    {
        foreach (var outgoing in _active)
        {
            outgoing.Tick(now);
            var index = outgoing.Snapshot.Index;
            var advanced = new ConsensusEvent.SnapshotAdvanced(outgoing.To, index, outgoing.BytesAcknowledged);
            consensus.Post(ConsensusMessage.Of(advanced));
        }

        // If a request waits for a slot, give up a stalled transfer: its receiver may never come back.
        if (_waiting.Count > 0 && IsFull)
            _active.Find(outgoing => outgoing.IsStalled(now))?.GiveUp();
        Start(store, now);
    }

    public void Close()
    {
        foreach (var outgoing in _active)
            outgoing.Dispose();
    }

    private void Start(IOrderedStore store, Instant now)
    {
        while (NextDue(now) is { To: var to } request)
        {
            _waiting.Remove(request);
            if (ObstacleIn(store) is { } obstacle)
            {
                Report(to, LogIndex.Zero, obstacle, now, damage.Cause);
                continue;
            }

            if (IsFull && TransferToEvictFor(request) is { } evicted)
                Postpone(evicted);
            StartTransfer(request, store, now);
        }
    }

    /// <summary>Why the store must not be sent, or null.</summary>
    private CatchUpProblem? ObstacleIn(IOrderedStore store)
    {
        if (damage.Cause is not null)
            return CatchUpProblem.LeaderDamaged;
        if (isOutvoted())
            return CatchUpProblem.LeaderSuspected;
        try
        {
            // A leader suspected of corruption sends no snapshot (C15): the receiver would get the same fault, and the
            // two could outvote a healthy member.
            return AlarmTable.Suspects(AlarmTable.Load(store).Alarms, self) ? CatchUpProblem.LeaderSuspected : null;
        }
        catch (StorageException unreadable)
        {
            return ProblemOfRead(unreadable);
        }
    }

    private static CatchUpProblem ProblemOfRead(StorageException failed) =>
        failed.MayBeDamage ? CatchUpProblem.LeaderDamaged : CatchUpProblem.LeaderDiskFull;

    private void StartTransfer(BackgroundMessage.SendSnapshot request, IOrderedStore store, Instant now)
    {
        // The transfer needs its own copy of the store, because the store changes and may be replaced in the meantime.
        if (catalog.TryCopy(store, out var failed) is not { } copy)
        {
            // A copy reads files that the open store no longer does, so only the scrub can find the cause.
            if (failed!.MayBeDamage)
                damage.AskForPass();
            Report(request.To, LogIndex.Zero, ProblemOfRead(failed), now, failed.Message);
            return;
        }

        _id++;
        try
        {
            var outgoing = new OutgoingSnapshot(_id, request, copy.Path, copy.Store, options, sender);
            trace.Emit(new TraceEvent(TraceKind.SnapshotSendStarted, request.To.Value, outgoing.Snapshot.Index.Value));
            _active.Add(outgoing);
        }
        catch (StorageException unreadable)
        {
            copy.Store.Dispose();
            catalog.Discard(copy.Path);
            Report(request.To, LogIndex.Zero, ProblemOfRead(unreadable), now, unreadable.Message);
        }
    }

    private BackgroundMessage.SendSnapshot? NextDue(Instant now)
    {
        BackgroundMessage.SendSnapshot? next = null;
        foreach (var request in _waiting)
        {
            var isDue = !_backoffs.TryGetValue(request.To, out var backoff) || now >= backoff.Due;
            if (
                isDue
                && (next is null || request.Rank < next.Rank)
                && (!IsFull || TransferToEvictFor(request) is not null)
            )
                next = request;
        }

        return next;
    }

    /// <summary>
    /// The running transfer that the request may evict, or null. Among the transfers with the lowest priority
    /// (<see cref="SnapshotRank"/>), picks the newest, because evicting it wastes the least work.
    /// </summary>
    private OutgoingSnapshot? TransferToEvictFor(BackgroundMessage.SendSnapshot request)
    {
        OutgoingSnapshot? worst = null;
        foreach (var outgoing in _active)
        {
            var isEvictable = outgoing.Outcome is null && outgoing.Request.Rank > request.Rank;
            if (isEvictable && (worst is null || outgoing.Request.Rank >= worst.Request.Rank))
                worst = outgoing;
        }

        return _backoffs.GetValueOrDefault(request.To).Failures < FailuresMax ? worst : null;
    }

    private void Postpone(OutgoingSnapshot outgoing)
    {
        Interrupt(outgoing, "a member that the cluster needs more gets its snapshot first");
        _waiting.Add(outgoing.Request);
        consensus.Post(ConsensusMessage.Of(new ConsensusEvent.SnapshotPostponed(outgoing.To)));
    }

    private void Interrupt(OutgoingSnapshot outgoing, string why)
    {
        Discard(outgoing);
        trace.Emit(
            new TraceEvent(
                TraceKind.SnapshotSendFinished,
                outgoing.To.Value,
                outgoing.Snapshot.Index.Value,
                Detail: why
            )
        );
    }

    private void Discard(OutgoingSnapshot outgoing)
    {
        _active.Remove(outgoing);
        outgoing.Dispose();
        catalog.Discard(outgoing.Path);
    }

    private void Report(MemberId to, LogIndex index, CatchUpProblem failure, Instant now, string? cause = null)
    {
        // Back off longer after each full disk: every attempt costs a copy of the store, and such a disk is unlikely to
        // be freed soon.
        var earlier = _backoffs.GetValueOrDefault(to);
        var diskFullCount =
            failure == CatchUpProblem.MemberDiskFull ? Math.Min(earlier.DiskFullCount + 1, DiskFullCountMax) : 0;
        var backoff = options.SnapshotRetryInterval * (1 << Math.Max(diskFullCount - 1, 0));
        if (failure == CatchUpProblem.None)
            _backoffs.Remove(to);
        else
            _backoffs[to] = (now + backoff, diskFullCount, Math.Min(earlier.Failures + 1, FailuresMax));
        var detail = cause is null ? failure.Text() : $"{failure.Text()} ({cause})";
        trace.Emit(new TraceEvent(TraceKind.SnapshotSendFinished, to.Value, index.Value, Detail: detail));
        consensus.Post(ConsensusMessage.Of(new ConsensusEvent.SnapshotSendFinished(to, index, failure)));
    }
}

/// <summary>
/// The priority of a member's snapshot, highest first. A learner comes before a read replica, because it may be
/// replacing a voter.
/// </summary>
internal enum SnapshotRank
{
    Voter,
    Learner,
    ReadReplica,
}
