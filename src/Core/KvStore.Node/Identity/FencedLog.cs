using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;
using static KvStore.Node.StartDecision;

namespace KvStore.Node;

/// <summary>
/// The wait of a process whose log is fenced and replayed: whom it asks, what it answers, and whether it starts, waits
/// or exits after each survey (FENCES.md). One caller at a time.
/// </summary>
public sealed class FencedLog(Fence fence, Handshakes own, NodeStatus status, string directory)
{
    /// <summary>
    /// How long the process waits while a peer objects or none agrees. Fenced members may wait for each other, so
    /// their processes must overlap. This is enough for three members that are restarted after five seconds. It also
    /// keeps their restarts below the start limit of deploy/systemd/kvstore.service.
    /// </summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(3);

    private Fence _fence = fence;
    private Instant? _inVainSince;

    /// <summary>What the member answers while it waits.</summary>
    public MemberReport Report { get; } = own.Report(status);

    /// <summary>The peer URLs of each peer to ask.</summary>
    public IEnumerable<IReadOnlyList<string>> Addresses =>
        status
            .Members.Where(member => member.Id != status.Self)
            .Select(static member => member.PeerUrls)
            .Concat(_fence.Objectors.Select(static address => address.Split(',')));

    /// <summary>
    /// Unless the member starts, the decision has the fence, with each peer that has objected so far.
    /// </summary>
    public StartDecision Decide(IReadOnlyList<AskedPeer> peers, Instant now)
    {
        if (FenceRules.OfRemoved(own.Record.Content, peers) is { } removal)
            return new Refuse(removal.Reason, IsRemoved: true) { Fence = removal };
        var opinions = new PeerOpinions(_fence, Report, peers, own.JudgeAt(status));
        var evidence = new FenceEvidence.Survey(opinions, own.Record.IsLoneRestoreByEtcdutl);
        if (status.Quarantine is null && FenceLifting.Remaining(_fence, evidence) is null)
            return new Start(BootstrapPlan.Restart);
        RememberObjectors(opinions);
        return WaitOrRefuse(opinions, now) with { Fence = _fence };
    }

    private void RememberObjectors(PeerOpinions opinions)
    {
        if (opinions.Objecting.Count == 0)
            return;
        var objectors = opinions.EarlierObjectors.Union(opinions.Objecting.Select(static peer => peer.Address));
        var added = objectors.Except(_fence.Objectors).ToList();
        _fence = new Fence(_fence) { Objectors = { added } };
    }

    private StartDecision WaitOrRefuse(PeerOpinions opinions, Instant now)
    {
        var reason = FenceReasons.Describe(_fence, directory);
        if (status.Quarantine is not null || opinions.Objecting.Count > 0)
            return HasWaitedInVain(now) ? new Refuse(reason) : new Wait(reason);
        if (opinions.Agreeing.Count > 0)
            _inVainSince = null;
        var cause =
            opinions.Awaited.Count > 0
                ? WaitReasons.SilentPeers(opinions.Awaited)
                : WaitReasons.NewerLog(status.NameOf(opinions.WithNewestLog));
        return HasWaitedInVain(now) ? new Refuse(reason) : new Wait($"{cause}. Earlier: {reason}");
    }

    private bool HasWaitedInVain(Instant now)
    {
        _inVainSince ??= now;
        return now - _inVainSince >= _waitMax;
    }
}
