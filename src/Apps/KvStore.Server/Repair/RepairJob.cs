using KvStore.Api;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>Carries out the steps of a <see cref="RepairDriver"/>, for a running member or a storeless one.</summary>
/// <param name="parts">The parts of the server.</param>
/// <param name="driver">Decides each step.</param>
/// <param name="network">Reaches the peers.</param>
/// <param name="agreements">The member's last comparisons with the voters.</param>
/// <param name="listPeers">Lists all other members, or none if that list cannot be had.</param>
internal sealed class RepairJob(
    ServerParts parts,
    RepairDriver driver,
    PeerNetwork network,
    PeerAgreements agreements,
    Func<CancellationToken, Task<IEnumerable<KnownPeer>>> listPeers
)
{
    /// <summary>A peer lists the members from its memory.</summary>
    public static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(5);

    private string NoRepairNow =>
        driver.IsStoreless
            ? "cannot repair the damaged store now; this member keeps trying"
            : "cannot repair the damaged store now; this member serves what it can read, and keeps trying";

    /// <summary>
    /// The job of a member that votes and serves meanwhile, and goes on doing so if no peer can help.
    /// </summary>
    public static RepairJob Of(ServerParts parts, RunningMember member)
    {
        IEnumerable<KnownPeer> ListPeers()
        {
            var status = member.Node.Status;
            var others = status.Members.Where(peer => peer.Id != status.Self);
            return others.Select(peer => new KnownPeer(peer.Id, peer.IsLearner, IsLeader: peer.Id == status.Leader));
        }

        var agreements = member.Node.Agreements;
        var driver = new RepairDriver(member.Node, parts.Damage, agreements, parts.Repairs, () => member.Gate.History);
        return new RepairJob(parts, driver, member.Peers.Network, agreements, _ => Task.FromResult(ListPeers()));
    }

    /// <summary>Sleeps while the store is sound. Returns when another store must be installed.</summary>
    public async Task<StoreFetch> WatchAsync(CancellationToken stopping)
    {
        while (true)
        {
            var confirmed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            parts.Damage.OnConfirmed = () => confirmed.TrySetResult();
            if (await RunAsync(stopping) is RepairStep.Install install)
                return install.Fetch;
            await confirmed.Task.WaitAsync(stopping);
        }
    }

    /// <summary>Returns the first step that the caller must carry out: Keep, Install or GiveUp.</summary>
    public async Task<RepairStep> RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            var step = driver.Next(parts.Clock.Now);
            switch (step)
            {
                case RepairStep.Wait:
                    await Task.Delay(DonorCalls.StagePoll, stopping);
                    break;
                case RepairStep.Survey:
                    var peers = await listPeers(stopping);
                    driver.OnSurveyed(await Task.WhenAll(peers.Select(peer => FactsOfAsync(peer, stopping))));
                    break;
                case RepairStep.Ask ask:
                    var donor = ("from", ask.Fetch.Donor.ToString());
                    parts.Logger.Info("asking a peer for its store, to replace the damaged one", donor);
                    await DonorCalls.AskAsync(ask.Fetch, network, stopping);
                    break;
                case RepairStep.Report report:
                    parts.Logger.Fail(NoRepairNow, ("reason", report.Problem));
                    break;
                default:
                    return step;
            }
        }
    }

    private async Task<DonorFacts> FactsOfAsync(KnownPeer peer, CancellationToken stopping)
    {
        var calls = new ServerPeerCalls(network);
        var digest = await DigestCall.AskAsync(calls, peer.Id, stopping);
        return new DonorFacts(peer.Id)
        {
            IsConnected = network.ConnectedFor(peer.Id) is not null,
            IsStoreless = digest.Count == 0 && await IsStorelessAsync(peer.Id, stopping),
            Agreement = agreements.With(peer.Id),
            Digest = digest,
            IsLearner = peer.IsLearner,
            IsLeader = peer.IsLeader,
        };
    }

    /// <summary>Each member that runs with a store lists the members. A storeless one knows no call.</summary>
    private async Task<bool> IsStorelessAsync(MemberId peer, CancellationToken stopping)
    {
        if (network.ConnectedFor(peer) is null)
            return false;
        try
        {
            await network.CallAsync(peer, PeerCallNames.Members, default, ListTimeout, stopping);
            return false;
        }
        catch (GrpcException refused)
        {
            return refused.Code == StatusCode.Unimplemented;
        }
    }
}

/// <summary>Another member, as a list of members shows it.</summary>
internal readonly record struct KnownPeer(MemberId Id, bool IsLearner, bool IsLeader);
