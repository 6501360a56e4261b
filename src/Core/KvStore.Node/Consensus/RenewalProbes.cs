using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Measures the time during which this leader could have answered lease renewals. Each tick starts a probe, which waits
/// as a renewal would: until a quorum answers a round of heartbeats, and all committed entries are applied. Probes send
/// no messages. Owned by the Consensus lane, which passes the result to the <see cref="LeaseClock"/>.
/// </summary>
internal sealed class RenewalProbes(NodeOptions options, RaftCore raft)
{
    private readonly Queue<Probe> _open = new();
    private Term _term;

    /// <summary>
    /// Starts a probe, and returns the time covered by the probes that have completed since the last call. Call this
    /// after raft's tick.
    /// </summary>
    public TimeSpan Tick(TimeSpan passed)
    {
        if (raft.Role != RaftRole.Leader || raft.Term != _term)
            _open.Clear();
        _term = raft.Term;
        if (raft.Role != RaftRole.Leader)
            return TimeSpan.Zero;
        var rounds = raft.HeartbeatRounds;
        // A renewal would give up after the request timeout, so the open probes cover no more time than that.
        if (options.TickInterval * _open.Count < options.RequestTimeout)
            _open.Enqueue(new Probe(rounds.Sent, raft.CommitIndex, passed));
        var renewable = TimeSpan.Zero;
        while (_open.TryPeek(out var first) && first.Round <= rounds.Answered && first.Commit <= raft.AppliedIndex)
            renewable += _open.Dequeue().Time;
        return renewable;
    }

    private readonly record struct Probe(ulong Round, LogIndex Commit, TimeSpan Time);
}
