using KvStore.Api;
using KvStore.Node;
using KvStore.PeerTransport;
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
    /// <summary>The time between two steps of a driver that waits.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(100);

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

    /// <summary>Fetches the store of one of these members after a takeover. Null if none has sent it.</summary>
    public async Task<StoreFetch?> FetchFromAsync(IReadOnlyCollection<MemberId> majority, CancellationToken stopping)
    {
        driver.BeginRoundAmong(majority);
        var end = await RunAsync(stopping);
        if (end is RepairStep.GiveUp failed)
            parts.Logger.Warn("no member of the majority has sent its store", ("error", failed.Problem));
        return (end as RepairStep.Install)?.Fetch;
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
                    await Task.Delay(_pollInterval, stopping);
                    break;
                case RepairStep.Survey:
                    var peers = await listPeers(stopping);
                    driver.OnSurveyed(await Task.WhenAll(peers.Select(peer => FactsOfAsync(peer, stopping))));
                    break;
                case RepairStep.Ask ask:
                    LogAsking(ask.Fetch);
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

    private void LogAsking(StoreFetch fetch)
    {
        var donor = ("from", fetch.Donor.ToString());
        if (fetch.Cause == RepairCause.Damage)
            parts.Logger.Info("asking a peer for its store, to replace the damaged one", donor);
        else
            parts.Logger.Warn("this member differs from a majority; fetching the store of another member", donor);
    }

    private async Task<DonorFacts> FactsOfAsync(KnownPeer peer, CancellationToken stopping)
    {
        var calls = new ServerPeerCalls(network);
        var digest = await DigestCall.AskAsync(calls, peer.Id, stopping);
        return new DonorFacts(peer.Id)
        {
            IsConnected = network.ConnectedFor(peer.Id) is not null,
            IsStoreless = network.IsStoreless(peer.Id),
            Agreement = agreements.With(peer.Id),
            Digest = digest,
            IsLearner = peer.IsLearner,
            IsLeader = peer.IsLeader,
        };
    }
}

/// <summary>Another member, as a list of members shows it.</summary>
internal readonly record struct KnownPeer(MemberId Id, bool IsLearner, bool IsLeader);
