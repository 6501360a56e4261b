using KvStore.Node;
using KvStore.Protocol.Starts;

namespace KvStore.Simulation;

/// <summary>The machines of a run, and the network between them.</summary>
internal sealed record Datacenter(
    SimulatedNetwork Network,
    IReadOnlyList<Machine> Machines,
    Func<Machine, Machine, bool> CanTalk
)
{
    public Machine At(IReadOnlyList<string> peerUrls) => Machines.First(machine => machine.IsAt(peerUrls));

    /// <summary>
    /// Asks for a report at each of the addresses. If <paramref name="followsListOf"/> accepts the cluster ID of a
    /// report, the members that the report lists are asked, too.
    /// </summary>
    public List<AskedPeer> Survey(
        Machine asker,
        IEnumerable<IReadOnlyList<string>> addresses,
        Predicate<ulong> followsListOf
    )
    {
        var peers = new List<AskedPeer>();
        var asked = new HashSet<Machine> { asker };
        var open = new Queue<IReadOnlyList<string>>(addresses);
        while (open.TryDequeue(out var urls))
        {
            var machine = At(urls);
            if (!asked.Add(machine))
                continue;
            var report = (CanTalk(asker, machine) ? machine.Server?.Report() : null) ?? new MemberReport();
            peers.Add(new AskedPeer(machine.Name, machine.PeerUrls, report));
            foreach (var listed in followsListOf(report.Cluster) ? report.Members : [])
                open.Enqueue(listed.PeerUrls);
        }

        return peers;
    }
}
