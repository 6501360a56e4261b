using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// The periodic work of a member. All of it shares one timer, because each further timer would wake two threads of an
/// idle member.
/// </summary>
internal sealed class MemberTick(
    ServerParts parts,
    RunningMember member,
    ThreadPoolGuard threadPool,
    MemberArchive? archive,
    MemberExit exit
)
{
    private readonly StallLog _stalls = new(parts.Logger);
    private readonly LateHeartbeatLog _lateHeartbeats = new(parts.Logger, parts.Options.HeartbeatInterval);
    private readonly CatchUpLog _catchUps = new(parts.Logger);
    private readonly PeakSizeFile _peakSize = new(parts, member.Node, member.Services.Size.PeakBytes);

    public void Run(Instant now)
    {
        var (node, gate, peers, services) = member;
        // Check the thread pool first: peers answer heartbeats at once, and those answers must not count as queued
        // work.
        threadPool.OnTick();
        parts.Calls.Expire();
        node.Tick(now);
        peers.Quorum.OnTick(now, node.Status);
        _stalls.OnTick(now, node.Stall);
        _lateHeartbeats.OnTick(now, node.Status.Counters);
        _catchUps.OnTick(now, node.Status.CatchUpReports);
        parts.Memory.OnTick(now, services, peers.Network, node.Status);
        services.Size.Observe();
        _peakSize.OnTick(services.Size.PeakBytes);
        // Propose the history ID with the overload for lists: the one for a single command may make this thread wait
        // for the disk.
        if (gate.OnTick(now) is { } command)
            node.TryPropose([new Proposal(RequestId.None, command)]);
        archive?.Feed.ClusterHistory = gate.History;
        exit.OnTick(now);
    }
}
