using KvStore.Node;
using KvStore.Protocol.Starts;

namespace KvStore.Simulation;

/// <summary>
/// Takes the steps of the server's start, in the same order: plan without a log, open the node, wait behind a fence,
/// and check the owner. It only asks peers and waits; each decision is the product's.
/// </summary>
internal sealed class SimulatedStart(SimulatedServer server, InitialFlags flags)
{
    private static readonly TimeSpan _replaceAfter = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan _replayPoll = TimeSpan.FromMilliseconds(2);

    private readonly SimulatedProcess _process = server.Process;

    /// <summary>What the process answers while it waits; null while it does not listen.</summary>
    public MemberReport? Report { get; private set; }

    private IEnumerable<IReadOnlyList<string>> InitialPeers =>
        flags.Cluster.Members.Select(static member => member.PeerUrls);

    public void Run(BootstrapPlan? plan)
    {
        if (MemberData.HasLog(server.Data.Disk, server.Options))
            Open(flags.State == InitialState.Existing ? BootstrapPlan.Restart : flags.Cluster);
        else if (plan is not null)
            Open(plan);
        else
            PlanWithoutLog(new EmptyMember(FactsOfFlags(), new DirectoryFence(server.Data.Disk, server.Options)));
    }

    private StartFacts FactsOfFlags() =>
        new()
        {
            State = flags.State,
            DataDirectory = server.Options.DataDirectory,
            Name = server.Machine.Name,
            PeerUrls = server.Machine.PeerUrls,
            Founding = flags.Cluster,
            AllowsFounding = true,
            ReplaceAfter = _replaceAfter,
            Peers = [],
        };

    private void PlanWithoutLog(EmptyMember member)
    {
        member.BeginSurvey(_process.Now);
        var peers = Survey(InitialPeers.Concat(member.Objectors()), member.MayBeOwnCluster);
        member.EndSurvey(peers, isQuiet: true, _process.Now);
        var decision = member.Decide(_process.Now);
        // Each machine has only one name, so DNS knows no other.
        for (; decision is StartDecision.Resolve resolve; decision = member.Decide(_process.Now))
            member.Facts.Resolved[resolve.Member.Id] = null;
        Report = flags.State == InitialState.Existing ? null : member.Report();
        server.Host.OnEmptyDecision(decision, peers);
        Follow(decision, start: Open, retry: () => PlanWithoutLog(member));
    }

    private void Open(BootstrapPlan plan)
    {
        var streams = new PeerStreams(server);
        var platform = new NodePlatform
        {
            Files = server.Data.Disk,
            Stores = server.Data.Stores,
            Network = streams,
            Lanes = new SimulatedLanes(_process),
            Replies = server.Host,
            Trace = server.Host,
            Changes = server.Host.ObserveChanges(),
            Now = () => _process.Now,
            Seed = _process.World.Chance.NextUInt64(),
        };
        try
        {
            var node = KvNode.Start(platform, server.Options, plan);
            if (node.StartedFenced)
                ReplayFencedLog(node, streams);
            else
                CheckOwner(node, streams);
        }
        catch (FencedException fenced)
        {
            server.Host.OnExit(fenced.Message);
        }
    }

    private void ReplayFencedLog(KvNode node, PeerStreams streams)
    {
        if (node.Status.HasReplayed)
            WaitBehindFence(node.DirectoryFence.Open(node, _process.World.Chance.Fork()), node, streams);
        else
            _process.After(_replayPoll, () => ReplayFencedLog(node, streams));
    }

    private void WaitBehindFence(FencedLog log, KvNode node, PeerStreams streams)
    {
        Report = log.Report;
        var peers = Survey(InitialPeers.Concat(log.Addresses), cluster => cluster == log.Report.Cluster);
        var decision = node.DirectoryFence.Decide(log, peers, _process.Now);
        server.Host.OnFencedDecision(decision, peers);
        Follow(decision, start: _ => CheckOwner(node, streams), retry: () => WaitBehindFence(log, node, streams));
    }

    private void CheckOwner(KvNode node, PeerStreams streams)
    {
        var own = new OwnFlags(server.Machine.Name, server.Machine.PeerUrls);
        var status = node.Status;
        if (!node.Opened.IsNew && !FenceRules.KnowsOwner(status, own))
        {
            _process.After(_replayPoll, () => CheckOwner(node, streams));
            return;
        }

        var asked = FenceRules.MayBeForeign(status, own) ? status.Members : [];
        var peers = Survey(asked.Select(static member => member.PeerUrls), static _ => false);
        if (node.DirectoryFence.JudgeOwner(status, own, peers) is { } fence)
            server.Host.OnExit(fence.Reason);
        else
            server.TakePart(node, streams);
    }

    private void Follow(StartDecision decision, Action<BootstrapPlan> start, Action retry)
    {
        if (!_process.IsAlive)
            return;
        switch (decision)
        {
            case StartDecision.Start { Plan: var plan }:
                Report = null;
                start(plan);
                break;
            case StartDecision.Refuse refusal:
                server.Host.OnExit(refusal.Reason);
                break;
            default:
                _process.After(server.Options.ElectionTimeout / 2, retry);
                break;
        }
    }

    private List<AskedPeer> Survey(IEnumerable<IReadOnlyList<string>> addresses, Predicate<ulong> followsListOf) =>
        server.Datacenter.Survey(server.Machine, addresses, followsListOf);
}
