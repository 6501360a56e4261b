using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Fetches a sound store from a peer whenever the store of the running member turns out to be damaged (DAMAGE-3). The
/// member votes and serves meanwhile, and goes on doing so if no peer can help.
/// </summary>
internal sealed class DamageRepair(ServerParts parts, RunningMember member)
{
    /// <summary>The first wait after a round in which no peer has helped. A peer may only be restarting.</summary>
    private static readonly TimeSpan _backoffMin = TimeSpan.FromSeconds(2);

    /// <summary>Each round may cost every peer a transfer of its store.</summary>
    private static readonly TimeSpan _backoffMax = TimeSpan.FromMinutes(10);

    /// <summary>Returns a repair that has received its store. Stop the member, and install that store.</summary>
    public async Task<StoreRepair> RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            var found = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            parts.Damage.OnFound = () => found.TrySetResult();
            if (await RepeatWhileDamagedAsync(stopping) is { } repair)
                return repair;
            await found.Task.WaitAsync(stopping);
        }
    }

    private async Task<StoreRepair?> RepeatWhileDamagedAsync(CancellationToken stopping)
    {
        var backoff = _backoffMin;
        var lastProblem = "";
        while (parts.Damage.NeedsRepair)
        {
            var (repair, problem) = await TryRoundAsync(stopping);
            if (repair is not null)
                return repair;
            if (problem != lastProblem)
                parts.Logger.Fail(
                    null,
                    "cannot repair the damaged store now; this member serves what it can read, and keeps trying",
                    ("reason", problem)
                );
            lastProblem = problem;
            await Task.Delay(backoff, stopping);
            backoff = 2 * backoff < _backoffMax ? 2 * backoff : _backoffMax;
        }

        return null;
    }

    /// <summary>Asks the donors in turn. Returns the repair that has a store, or else what each has answered.</summary>
    public static async Task<(StoreRepair? Repair, string Problem)> AskEachAsync(
        IEnumerable<StoreRepair> repairs,
        IRepairTarget target,
        PeerNetwork network,
        ServerParts parts,
        CancellationToken stopping
    )
    {
        var problems = new List<string>();
        foreach (var repair in repairs)
        {
            if (parts.Repairs.Refusal() is { } refusal)
                return (null, refusal);
            parts.Logger.Info(
                "asking a peer for its store, to replace the damaged one",
                ("from", repair.Donor.ToString())
            );
            if (await StoreFetch.TryAsync(repair, target, network, stopping))
                return (repair, "");
            if (repair.IsSpoiledByDisk)
                parts.Repairs.Add();
            problems.Add($"member {repair.Donor}: {repair.Problem}");
        }

        return (null, string.Join("; ", problems));
    }

    private async Task<(StoreRepair? Repair, string Problem)> TryRoundAsync(CancellationToken stopping)
    {
        if (DonorsOf(member.Node.Status) is not [_, ..] donors)
            return (null, $"there is no other member; {Remedies.SaveReadableKeys}");
        var repairs = donors.Select(donor => new StoreRepair(donor, RepairCause.Damage, member.Gate.History));
        return await AskEachAsync(repairs, member.Node, member.Peers.Network, parts, stopping);
    }

    /// <summary>Followers come first, because the leader has the most work, and learners are often far away.</summary>
    private List<MemberId> DonorsOf(NodeStatus status) =>
        [
            .. status
                .Members.Where(peer => peer.Id != status.Self)
                .OrderBy(peer => member.Peers.Network.ConnectedFor(peer.Id) is null)
                .ThenBy(static peer => peer.IsLearner)
                .ThenBy(peer => peer.Id == status.Leader)
                .Select(static peer => peer.Id),
        ];
}
