using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Checks that one process soon stops naming a leader that is silent or has stepped down. Watches that require a
/// leader, health checks and metrics all rely on that. It counts the process's own ticks, so pauses do not count.
/// </summary>
internal sealed class LeaderClaim(SimulatedWorld world, InstalledMember member, NodeOptions options)
{
    /// <summary>
    /// A randomized election timeout is up to twice the configured value, and a slow member waits even longer.
    /// </summary>
    private const int ElectionTimeoutsMax = 4;

    private (Term Term, MemberId Leader) _claim;
    private int _silentTicks;

    /// <summary>Call this for each frame whose sender was a leader when it sent the frame.</summary>
    public void OnFrameOfLeader(MemberId sender)
    {
        if (sender == _claim.Leader)
            _silentTicks = 0;
    }

    public void OnTick(NodeStatus status)
    {
        var hasLostLeader = !_claim.Leader.IsNone && !status.HasLeader;
        if (hasLostLeader && status.IsLearner)
            world.Sometimes("a member without a vote said that it has lost its leader");
        var isSame = (status.Term, status.Leader) == _claim;
        _claim = (status.Term, status.Leader);
        _silentTicks = isSame && status.HasLeader && !status.IsLeader ? _silentTicks + 1 : 0;
        if (_silentTicks > ElectionTimeoutsMax * options.ElectionTicks)
            world.Fail(
                $"{member} still names {status.Leader} as its leader, {_silentTicks} ticks after it last heard a leader"
            );
    }
}
