using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The commands of this member's callers that went to the leader of one term, and are not known to be committed. If
/// that leader freezes or dies, they would be lost, and their callers would wait in vain. Owned by the Consensus lane.
/// </summary>
/// <remarks>
/// N-12: a command is proposed again only if it can never be committed. It was forwarded for its term alone (RAFT-21),
///   and all committed entries up to the first of a later term were seen without it. Commands are forgotten only from
///   the oldest on, so none is repeated after a later one was applied. The outcome of a forgotten command stays
///   unknown.
/// </remarks>
internal sealed class ForwardedProposals(long bytesMax)
{
    private readonly Queue<HeldProposal> _open = new();
    private readonly HashSet<RequestId> _requests = [];
    private Term _term;
    private long _bytes;
    private int _ticksSinceAdded;

    /// <summary>
    /// True if commands of an earlier term may have to be proposed again. Later commands must not overtake them.
    /// </summary>
    public bool AreInDoubt(Term now) => _open.Count > 0 && _term < now;

    /// <summary>
    /// True if further commands must wait. The leader cannot refuse them, and has room for only so many of each member.
    /// Commands that were lost on their way are forgotten when a later one is committed, so one may go after
    /// <paramref name="ticksMax"/>.
    /// </summary>
    public bool HaveUsedUpShare(int members, int ticksMax) =>
        _bytes * members > bytesMax && _ticksSinceAdded < ticksMax;

    public void Add(in HeldProposal proposal, Term term)
    {
        Check.That(!AreInDoubt(term), "all forwarded commands are of one term");
        _term = term;
        _ticksSinceAdded = 0;
        while (_bytes > bytesMax)
            TakeOldest();
        if (!_requests.Add(proposal.Request))
            return;
        _open.Enqueue(proposal);
        _bytes += proposal.Command.Length;
    }

    /// <summary>
    /// Call this for all committed entries, in order. Returns the commands that these entries prove to be lost, in
    /// their order.
    /// </summary>
    public HeldProposal[] OnCommitted(IReadOnlyList<LogEntry> entries)
    {
        for (var i = 0; i < entries.Count && _open.Count > 0; i++)
        {
            var entry = entries[i];
            if (entry.Term > _term)
            {
                HeldProposal[] lost = [.. _open];
                Forget();
                return lost;
            }

            if (entry.Kind != LogEntryKind.Command || !CommandFields.TryRead(entry.Data.Span, out var command))
                continue;
            while (_requests.Contains(command.Request))
                TakeOldest();
        }

        return [];
    }

    /// <summary>Forgets commands whose callers have stopped waiting. Call this for each tick.</summary>
    public void Expire(Instant before)
    {
        _ticksSinceAdded += _open.Count > 0 ? 1 : 0;
        while (_open.TryPeek(out var oldest) && oldest.Since < before)
            TakeOldest();
    }

    /// <summary>Call this when a snapshot replaces entries that were not seen.</summary>
    public void Forget()
    {
        _open.Clear();
        _requests.Clear();
        _bytes = 0;
    }

    private void TakeOldest()
    {
        var oldest = _open.Dequeue();
        _requests.Remove(oldest.Request);
        _bytes -= oldest.Command.Length;
    }
}
