using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Finds out for which time a leader could answer the renewals of leases. At each tick a probe starts, which waits for
/// what a renewal would: a quorum answers a round of heartbeats, and all that was committed is applied. It needs no
/// message of its own. Owned by the Consensus lane, which passes the result to the <see cref="LeaseClock"/>.
/// </summary>
internal sealed class RenewalProbes(NodeOptions options, RaftCore raft)
{
    private readonly Queue<Probe> _open = new();
    private Term _term;

    /// <summary>
    /// Call this after raft's tick. Returns the time that the probes stand for that have arrived since the last call.
    /// </summary>
    public TimeSpan Tick(TimeSpan passed)
    {
        if (raft.Role != RaftRole.Leader || raft.Term != _term)
            _open.Clear();
        _term = raft.Term;
        if (raft.Role != RaftRole.Leader)
            return TimeSpan.Zero;
        var rounds = raft.HeartbeatRounds;
        // A renewal gives up after the request timeout, so a longer queue would stand for nothing.
        if (options.TickInterval * _open.Count < options.RequestTimeout)
            _open.Enqueue(new Probe(rounds.Sent, raft.CommitIndex, passed));
        var renewable = TimeSpan.Zero;
        while (_open.TryPeek(out var first) && first.Round <= rounds.Answered && first.Commit <= raft.AppliedIndex)
            renewable += _open.Dequeue().Time;
        return renewable;
    }

    private readonly record struct Probe(ulong Round, LogIndex Commit, TimeSpan Time);
}
