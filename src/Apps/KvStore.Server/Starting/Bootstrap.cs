using KvStore.Node;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Finds out from the flags and discovery which member a starting process is meant to be. A member with data reads its
/// identity from its log. <see cref="EmptyStart"/> starts a member without data.
/// </summary>
internal static class Bootstrap
{
    public static readonly TimeSpan ReplayPoll = TimeSpan.FromMilliseconds(2);

    /// <summary>A founder keeps its plan, because it may have died before its log had the founding entries.</summary>
    public static BootstrapPlan PlanWithLog(ServerOptions options) =>
        IsDiscovered(options) || options.JoinsExistingCluster
            ? BootstrapPlan.Restart
            : FoundingPlan(options) ?? BootstrapPlan.Restart;

    /// <summary>
    /// Plans the start of a member without a log. <paramref name="hasLog"/> checks whether a log has appeared
    /// meanwhile.
    /// </summary>
    public static async Task<BootstrapPlan> PlanAsync(ServerParts parts, Func<bool> hasLog, CancellationToken stop)
    {
        var options = parts.Options;
        var logger = parts.Logger;
        if (options.AutoStart is not null)
            await parts.Probes.StartAsync(EmptyStart.Describe(WaitReasons.Asking));
        if (options.Discovery is { } discovery)
        {
            var registry = new RegistryDiscovery(logger, TimeProvider.System);
            options = options with { InitialCluster = await registry.JoinAsync(options, discovery, stop) };
        }
        else if (options.DiscoveryDomain is { } domain)
        {
            var names = new SrvDiscovery(DnsServiceLookup.OfThisMachine(), logger, TimeProvider.System);
            options = options with { InitialCluster = await names.FindAsync(options, domain, stop) };
        }

        return await new EmptyStart(parts, options).PlanAsync(hasLog, stop);
    }

    /// <summary>Refuses another member's directory. Call this before the node is connected to its peers.</summary>
    /// <exception cref="FencedException">The directory was swapped or cloned.</exception>
    public static async Task CheckOwnerAsync(ServerParts parts, KvNode node, CancellationToken stop)
    {
        var options = parts.Options;
        if (node.Opened.IsNew)
            return;
        var flags = new OwnFlags(options.Name, options.AdvertisePeer);
        var status = node.Status;
        for (; !FenceRules.KnowsOwner(status, flags); status = node.Status)
            await Task.Delay(ReplayPoll, stop);
        var peers = FenceRules.MayBeForeign(status, flags) ? await AskMembersAsync(options, status, flags, stop) : [];
        if (node.DirectoryFence.JudgeOwner(status, flags, peers) is { } fence)
            throw new FencedException(fence, options.DataDirectory);
    }

    private static Task<IReadOnlyList<AskedPeer>> AskMembersAsync(
        ServerOptions options,
        NodeStatus status,
        OwnFlags flags,
        CancellationToken stop
    )
    {
        var survey = new PeerSurvey(options);
        // etcd allows a restart without --initial-advertise-peer-urls, which looks like a move. That is common, so a
        // dead peer must not delay such a start for long.
        if (FenceRules.HasOnlyMoved(status, flags))
            survey.AnswerTimeout = options.ElectionTimeout;
        foreach (var member in status.Members.Where(member => !flags.IsAt(member)))
            survey.Add(member.Name, member.PeerUrls);
        return survey.AskAllAsync(stop);
    }

    /// <summary>Null if --initial-cluster does not list this member.</summary>
    public static BootstrapPlan? FoundingPlan(ServerOptions options)
    {
        if (!options.InitialCluster.ContainsKey(options.Name))
            return null;
        var founders = options.InitialCluster.Select(static entry => (entry.Key, entry.Value));
        return BootstrapPlan.Found([.. founders], options.InitialClusterToken, options.Name);
    }

    public static bool IsDiscovered(ServerOptions options) =>
        options.Discovery is not null || options.DiscoveryDomain is not null;
}
