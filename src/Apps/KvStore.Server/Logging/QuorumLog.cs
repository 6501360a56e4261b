using KvStore.Node;
using KvStore.Primitives;
using Serilog;

namespace KvStore.Server;

/// <summary>Logs which voters are missing while the member has no leader. Called only by the thread of the ticks.</summary>
internal sealed class QuorumLog(ILogger logger, TimeSpan electionTimeout, Func<MemberId, bool> isConnected)
{
    /// <summary>An election begins within two timeouts, so a normal one is not logged.</summary>
    private const int SilentElectionTimeouts = 3;

    /// <summary>Often enough that the line is on the last screen of the log, between those of failed elections.</summary>
    private static readonly TimeSpan RepeatAfter = TimeSpan.FromSeconds(15);

    private Instant? _leaderlessSince;
    private Instant _due;

    public void OnTick(Instant now, NodeStatus status)
    {
        if (status.HasLeader || status.IsStopping || status.IsRemoved)
        {
            _leaderlessSince = null;
        }
        else if (_leaderlessSince is not { } since)
        {
            _leaderlessSince = now;
            _due = now + (SilentElectionTimeouts * electionTimeout);
        }
        else if (now >= _due)
        {
            _due = now + RepeatAfter;
            Log(status, now - since);
        }
    }

    private void Log(NodeStatus status, TimeSpan leaderless)
    {
        var voters = status.Members.Where(static member => !member.IsLearner).ToArray();
        var missing = voters.Where(member => member.Id != status.Self && !isConnected(member.Id))
            .Select(static member => $"{(member.IsStarted ? member.Name : member.Id.ToString())}={string.Join(',', member.PeerUrls)}").ToArray();
        var (reachable, needed) = (voters.Length - missing.Length, (voters.Length / 2) + 1);
        logger.Warn(
            reachable < needed
                ? "no quorum: this member cannot reach a majority; start the missing members, or check the network"
                : "no leader, although a majority is connected; check the logs of the other members, and that they can reach this member",
            ("missing", missing), ("reachable-voters", reachable), ("needed-voters", needed), ("without-leader-for", leaderless));
    }
}
