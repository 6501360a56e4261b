using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Sends the leader's snapshots: a few at a time, while other requests wait. A request replaces an earlier one for the same member, and only
/// the last one is answered: raft would take the failure of the earlier one for that of the later one.
/// </summary>
internal sealed class SnapshotSender(
    NodeOptions options, MemberId self, StoreCatalog catalog, PeerSender sender, Outbox<ConsensusMessage> consensus, ITraceSink trace, ulong firstId)
{
    /// <summary>The pause for a member with a full disk grows to about a minute.</summary>
    private const int FullsMax = 6;

    private readonly List<(MemberId To, Term Term)> _waiting = [];
    private readonly SortedDictionary<MemberId, (Instant Due, int Fulls)> _notBefore = [];
    private readonly List<OutgoingSnapshot> _active = [];
    private ulong _id = firstId;

    public bool HasWork => _waiting.Count + _active.Count > 0;

    public void Begin(MemberId to, Term term, IOrderedStore store, Instant now)
    {
        _waiting.RemoveAll(request => request.To == to);
        if (_active.Find(outgoing => outgoing.To == to) is { } earlier)
        {
            Discard(earlier);
            trace.Emit(new TraceEvent(TraceKind.SnapshotSendFinished, to.Value, earlier.Snapshot.Index.Value, Detail: "replaced by a later snapshot"));
        }

        _waiting.Add((to, term));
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
            outgoing.Advance(now);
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
            consensus.Post(ConsensusMessage.Of(new ConsensusEvent.SnapshotAdvanced(outgoing.To, outgoing.Snapshot.Index, outgoing.BytesAcknowledged)));
        }

        // A member that may never come back must not keep another one waiting.
        if (_waiting.Count > 0 && _active.Count == options.SnapshotSendsMax)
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
        for (var i = 0; i < _waiting.Count && _active.Count < options.SnapshotSendsMax;)
        {
            var (to, term) = _waiting[i];
            if (_notBefore.TryGetValue(to, out var due) && now < due.Due)
            {
                i++;
                continue;
            }

            _waiting.RemoveAt(i);
            // C15: the receiver would get the same fault, and the two could then outvote a sound member.
            if (AlarmTable.Suspects(AlarmTable.Load(store).Alarms, self))
            {
                Report(to, LogIndex.Zero, CatchUpProblem.LeaderSuspected, now);
                continue;
            }

            // The transfer needs its own copy of the store, because the store changes and may be replaced in the meantime.
            if (catalog.TryCopy(store) is not { } copy)
            {
                Report(to, LogIndex.Zero, CatchUpProblem.LeaderDiskFull, now);
                continue;
            }

            var outgoing = new OutgoingSnapshot(++_id, to, term, copy.Path, copy.Store, options, sender);
            trace.Emit(new TraceEvent(TraceKind.SnapshotSendStarted, to.Value, outgoing.Snapshot.Index.Value));
            _active.Add(outgoing);
        }
    }

    private void Discard(OutgoingSnapshot outgoing)
    {
        _active.Remove(outgoing);
        outgoing.Dispose();
        catalog.Discard(outgoing.Path);
    }

    private void Report(MemberId to, LogIndex index, CatchUpProblem failure, Instant now)
    {
        // Each attempt costs a copy of the store, and a disk that was full several times will hardly be emptied soon.
        var fulls = failure == CatchUpProblem.MemberDiskFull ? Math.Min(_notBefore.GetValueOrDefault(to).Fulls + 1, FullsMax) : 0;
        if (failure == CatchUpProblem.None)
            _notBefore.Remove(to);
        else
            _notBefore[to] = (now + (options.SnapshotRetryInterval * (1 << Math.Max(fulls - 1, 0))), fulls);
        trace.Emit(new TraceEvent(TraceKind.SnapshotSendFinished, to.Value, index.Value, Detail: failure.Text()));
        consensus.Post(ConsensusMessage.Of(new ConsensusEvent.SnapshotSendFinished(to, index, failure)));
    }
}
