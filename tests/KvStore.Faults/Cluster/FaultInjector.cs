using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>Injects one fault at a time into a healthy cluster, and then heals it.</summary>
internal sealed class FaultInjector(
    RealCluster cluster,
    Network network,
    HistoryFile history,
    WitnessClient witness,
    StoreDamages damages,
    RunOptions options
)
{
    private const string Peers = "ip saddr 10.0.0.1-10.0.0.4";

    /// <summary>
    /// Injects a fault, and waits for the recovery. Pass a separate random generator for each fault, so that the
    /// fault's random choices do not depend on earlier faults.
    /// </summary>
    public async Task InjectAsync(FaultKind kind, Prng chance)
    {
        var leader = await cluster.FindLeaderAsync();
        var any = chance.Pick(cluster.Members);
        var victim = chance.Chance(1, 2) ? leader : any;
        history.Note($"{kind} begins; {leader} leads, and the victim is {victim}");
        await (
            kind switch
            {
                FaultKind.Kill => KillAsync([victim.Server], chance),
                FaultKind.KillAll => KillAsync([.. cluster.Members.Select(static member => member.Server)], chance),
                FaultKind.KillProxy => KillAsync([cluster.Proxy], chance),
                FaultKind.Freeze => FreezeAsync(victim, chance),
                FaultKind.Partition => PartitionAsync(victim, chance),
                FaultKind.OneWayPartition => PartitionOneWayAsync(victim, chance),
                FaultKind.PacketLoss => FilterPeersAsync(
                    $"numgen random mod 100 < {chance.Between(10, 50)} drop",
                    chance
                ),
                FaultKind.PeerResets => FilterPeersAsync(
                    $"meta l4proto tcp numgen random mod 100 < {chance.Between(2, 15)} reject with tcp reset",
                    chance
                ),
                FaultKind.ClientLinks => DisturbLinksAsync(chance),
                FaultKind.SlowDns => SlowDnsAsync(victim, chance),
                FaultKind.Replacement => ReplaceAsync(victim, chance),
                FaultKind.RollingRestart => RestartEachAsync(),
                FaultKind.PowerCut => CutPowerAsync(chance.Chance(3, 4) ? cluster.Members : [victim]),
                FaultKind.FlippedBits => FlipBitsAsync(victim, chance),
                FaultKind.DamagedStore => damages.InjectAsync(
                    chance.Chance(1, 3) ? OthersThan(victim) : [victim],
                    chance
                ),
                _ => throw new ArgumentOutOfRangeException(nameof(kind)),
            }
        );
        await network.HealAsync();
        await cluster.UntilHealthyAsync();
    }

    /// <summary>
    /// Waits for a fault's random duration: from less than an election timeout to more than a lease's TTL.
    /// </summary>
    private static Task<bool> WaitFaultDurationAsync(Prng chance) => Waits.PassAsync(chance.Milliseconds(500, 5000));

    private static async Task KillAsync(IReadOnlyList<ServerProgram> servers, Prng chance)
    {
        await Task.WhenAll(servers.Select(static server => server.KillAsync()));
        await Waits.PassAsync(chance.Milliseconds(0, 3000));
        foreach (var server in servers)
            server.Start();
    }

    private static async Task CutPowerAsync(IReadOnlyList<Member> members)
    {
        foreach (var member in members)
            member.Server.Freeze();
        await Task.WhenAll(members.Select(static member => member.Disk.CopyDeviceAsync()));
        await Task.WhenAll(members.Select(static member => member.Server.KillAsync()));
        await Task.WhenAll(members.Select(static member => member.Disk.RestoreDeviceAsync()));
        foreach (var member in members)
            member.Server.Start();
    }

    private List<Member> OthersThan(Member member) => [.. cluster.Members.Where(other => other != member)];

    /// <summary>
    /// Freezes the victim, or all other members so that the victim's writes stay uncommitted for a while.
    /// </summary>
    private async Task FreezeAsync(Member victim, Prng chance)
    {
        var frozen = chance.Chance(1, 2) ? [victim] : OthersThan(victim);
        history.Note($"  frozen: {string.Join(", ", frozen)}");
        frozen.ForEach(static member => member.Server.Freeze());
        await WaitFaultDurationAsync(chance);
        frozen.ForEach(static member => member.Server.Thaw());
    }

    /// <summary>Cuts the victim off from one other member, from both, or also from the clients.</summary>
    private async Task PartitionAsync(Member victim, Prng chance)
    {
        var others = OthersThan(victim).ConvertAll(static member => member.Machine);
        var machines = chance.Pick<List<int>>([
            [chance.Pick(others)],
            others,
            others,
            [.. others, Network.Clients],
        ]);
        foreach (var machine in machines)
        {
            await CutAsync(machine, victim.Machine);
            await CutAsync(victim.Machine, machine);
        }

        await WaitFaultDurationAsync(chance);
    }

    /// <summary>
    /// Drops the victim's incoming peer packets, its outgoing peer packets, or only the connections to its peer port.
    /// </summary>
    private async Task PartitionOneWayAsync(Member victim, Prng chance)
    {
        await (
            chance.Below(3) switch
            {
                0 => FilterAsync(victim.Machine, $"{Peers} drop"),
                1 => Task.WhenAll(OthersThan(victim).Select(other => CutAsync(victim.Machine, other.Machine))),
                _ => FilterAsync(victim.Machine, "tcp dport 2380 drop"),
            }
        );
        await WaitFaultDurationAsync(chance);
    }

    private async Task FilterPeersAsync(string rule, Prng chance)
    {
        await Task.WhenAll(cluster.Members.Select(member => FilterAsync(member.Machine, $"{Peers} {rule}")));
        await Waits.PassAsync(chance.Milliseconds(2000, 7000));
    }

    private Task CutAsync(int from, int to) => FilterAsync(to, $"ip saddr {Network.AddressOf(from)} drop");

    private Task FilterAsync(int machine, string rule)
    {
        history.Note($"  on machine {machine}: {rule}");
        return network.FilterAsync(machine, rule);
    }

    private async Task DisturbLinksAsync(Prng chance)
    {
        LinkFault[] faults = [LinkFault.DropsRequests, LinkFault.DropsAnswers, LinkFault.Freezes, LinkFault.Delays];
        var chosen = network.Links.Select(_ => chance.Pick(faults)).ToList();
        history.Note($"  the links to the machines: {string.Join(", ", chosen)}");
        foreach (var (link, fault) in network.Links.Zip(chosen))
            link.Set(fault);
        await WaitFaultDurationAsync(chance);
        foreach (var (link, fault) in network.Links.Zip(chosen))
        {
            // A connection that has lost bytes would stay silent until its client's keep-alive gives up.
            if (fault is LinkFault.DropsRequests or LinkFault.DropsAnswers)
                link.Set(LinkFault.Resets);
            link.Set(LinkFault.None);
        }
    }

    /// <summary>
    /// Drops all packets to the first of the two name servers, so that each DNS lookup waits 5 s. Then restarts the
    /// victim, to make the members resolve each other's names.
    /// </summary>
    private async Task SlowDnsAsync(Member victim, Prng chance)
    {
        await FilterAsync(Network.Clients, $"ip daddr {Network.FirstNameServer} drop");
        await KillAsync([victim.Server], chance);
        await Waits.PassAsync(chance.Milliseconds(6000, 9000));
    }

    /// <summary>
    /// Replaces a member. The old member may be dead, and the new member may crash while it catches up.
    /// </summary>
    private async Task ReplaceAsync(Member old, Prng chance)
    {
        var isDead = chance.Chance(1, 3);
        var removesFirst = chance.Chance(1, 2);
        var crashes = chance.Chance(1, 2);
        history.Note(
            $"  the old member is dead: {isDead}; it is removed first: {removesFirst}; the new one crashes: {crashes}"
        );
        if (isDead)
            await old.Server.KillAsync();
        await cluster.ReplaceAsync(old, removesFirst, added => crashes ? CrashAsync(added) : Task.CompletedTask);

        async Task CrashAsync(Member added)
        {
            await Waits.PassAsync(chance.Milliseconds(100, 2000));
            added.Server.MustRun();
            await (options.HasImages ? CutPowerAsync([added]) : KillAsync([added.Server], chance));
        }
    }

    private async Task RestartEachAsync()
    {
        foreach (var member in cluster.Members)
        {
            await member.Server.TerminateAsync();
            member.Server.Start();
            await cluster.UntilHealthyAsync();
        }
    }

    /// <summary>
    /// Damages a file of a running member, and restarts the member. It may exit or refuse calls at any time, but every
    /// answer that it gives is recorded and checked.
    /// </summary>
    private async Task FlipBitsAsync(Member victim, Prng chance)
    {
        victim.Server.Freeze();
        history.Note($"  flipped bits in {victim.Disk.FlipBits(chance.Fork())}");
        victim.Server.Thaw();
        await ReadEverythingAsync(victim);
        await victim.Server.KillAsync();
        victim.Server.Start();
        var hasAnswered = await ReadEverythingAsync(victim);
        history.Note(
            victim.Server.HasEnded ? $"  {victim} has ended: {victim.Server.LastLines.Split('\n')[^1]}"
            : hasAnswered ? $"  {victim} answers"
            : $"  {victim} refuses"
        );
        await cluster.ReplaceAsync(victim, removesFirst: chance.Chance(1, 2), static _ => Task.CompletedTask);
    }

    /// <summary>Reads a member's keys and their history, as long as it runs. Returns whether it has answered.</summary>
    private async Task<bool> ReadEverythingAsync(Member member)
    {
        const int attemptsMax = 45;
        var caller = new Caller(member.Client, history);
        var timeout = TimeSpan.FromSeconds(1);
        for (var attempt = 0; attempt < attemptsMax && !member.Server.HasEnded; attempt++)
        {
            var pause = Waits.PassAsync(timeout);
            if (
                await caller.CallAsync<RangeResponse>(
                    Method.Range,
                    Requests.Range(Requests.All, isSerializable: true),
                    timeout
                )
                is null
            )
            {
                await pause;
                continue;
            }

            await caller.CallAsync<RangeResponse>(Method.Range, Requests.Range(Requests.All, witness.Kept), timeout);
            using var ending = new CancellationTokenSource(timeout);
            await caller.WatchAsync(
                Requests.Watch(Requests.All, witness.Kept + 1, withPrevious: true),
                static _ => { },
                ending.Token
            );
            return true;
        }

        return false;
    }
}
