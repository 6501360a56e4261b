using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>Logs which voters are missing while the member has no leader.</summary>
internal sealed class QuorumLog(ILogger logger, TimeSpan electionTimeout, Func<MemberId, TimeSpan?> connectedFor)
{
    /// <summary>
    /// Missing voters are logged only after this many election timeouts without a leader. A normal election begins
    /// within two.
    /// </summary>
    private const int SilentElectionTimeouts = 3;

    /// <summary>
    /// How often the missing voters are logged again: often enough to stay among the log's last lines, despite the
    /// lines of failed elections.
    /// </summary>
    private static readonly TimeSpan _repeatAfter = TimeSpan.FromSeconds(15);

    /// <summary>
    /// A frozen member keeps its connections open. It is missing when it has not answered two probes, which are sent
    /// every four seconds.
    /// </summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<MemberId, Instant> _answeredAt = new();
    private Instant? _leaderlessSince;
    private Instant _due;

    /// <summary>Any thread may call this.</summary>
    public void OnProbeAnswered(MemberId member, Instant now) => _answeredAt[member] = now;

    /// <summary>Only the tick thread may call this.</summary>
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
            _due = now + _repeatAfter;
            Log(status, now, since);
        }
    }

    private void Log(NodeStatus status, Instant now, Instant since)
    {
        var voters = status.Members.Where(static member => !member.IsLearner).ToArray();
        var missing = voters
            .Where(member => member.Id != status.Self && !IsReachable(member.Id, now))
            .Select(static member =>
                $"{(member.IsStarted ? member.Name : member.Id.ToString())}={string.Join(',', member.PeerUrls)}"
            )
            .ToArray();
        var reachable = voters.Length - missing.Length;
        var needed = (voters.Length / 2) + 1;
        logger.Warn(
            reachable < needed
                ? "no quorum: this member cannot reach a majority; start the missing members, or check the network"
                : "no leader, although a majority is connected; check the logs of the other members, and that they can reach this member",
            ("missing", missing),
            ("reachable-voters", reachable),
            ("needed-voters", needed),
            ("without-leader-for", now - since)
        );
    }

    private bool IsReachable(MemberId member, Instant now) =>
        connectedFor(member) is { } age
        && (age < _silenceMax || (_answeredAt.TryGetValue(member, out var answered) && now - answered < _silenceMax));
}
