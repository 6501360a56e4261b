using System.Net;
using KvStore.Testing;

namespace KvStore.Faults;

/// <summary>
/// A run's isolated network. Members run on three of the machines 1 to 4, and find each other by DNS. This program, the
/// clients, the proxy and two name servers run on machine 9. Machine N has the address 10.0.0.N.
/// </summary>
internal sealed class Network : IAsyncDisposable
{
    public const int Clients = 9;

    /// <summary>
    /// The first of the run's two DNS servers. This is an additional address of the machine that runs the clients.
    /// </summary>
    public const string FirstNameServer = "10.0.0.8";

    /// <summary>
    /// The script that creates the network namespaces. /etc/resolv.conf may be a link into /run, which the script
    /// hides.
    /// </summary>
    public const string Setup = $"""
        set -e
        mount -t tmpfs none /run
        printf 'nameserver %s\n' {FirstNameServer} 10.0.0.9 > resolv.conf
        resolver=$(readlink -m /etc/resolv.conf)
        case $resolver in /run/*) install -D /dev/null "$resolver" ;; esac
        mount --bind resolv.conf "$resolver"
        ip link add room up type bridge
        for n in 1 2 3 4 9; do
          ip netns add $n
          ip link add to$n up master room type veth peer name net0 netns $n
          nsenter --net=/run/netns/$n sh -ec "ip link set lo up; ip link set net0 up; ip address add 10.0.0.$n/24 dev net0"
        done
        nsenter --net=/run/netns/9 ip address add {FirstNameServer}/24 dev net0
        echo ready
        exec cat
        """;

    private readonly NameServer[] _nameServers =
    [
        new(new IPEndPoint(IPAddress.Parse(FirstNameServer), 53)),
        new(new IPEndPoint(AddressOf(Clients), 53)),
    ];

    private readonly HashSet<int> _filtered = [];

    public Network()
    {
        foreach (var server in _nameServers)
        {
            foreach (var machine in Machines)
                server.Add(NameOf(machine), ($"{AddressOf(machine)}", 0));
        }
    }

    public static IReadOnlyList<int> Machines { get; } = [1, 2, 3, 4];

    public static IEnumerable<string> Endpoints => Machines.Select(EndpointOf);

    /// <summary>A relay to the client port of each machine.</summary>
    public IReadOnlyList<FaultyLink> Links { get; } =
    [.. Machines.Select(static machine => new FaultyLink(2379) { MemberAddress = AddressOf(machine) })];

    /// <summary>A round-robin load balancer for all machines, without health checks.</summary>
    public FaultyLink Balancer { get; } =
        new(2379) { Balance = static number => new IPEndPoint(AddressOf(Machines[number % Machines.Count]), 2379) };

    public static IPAddress AddressOf(int machine) => IPAddress.Parse($"10.0.0.{machine}");

    public static string NameOf(int machine) => $"kv{machine}.test";

    public static string EndpointOf(int machine) => $"https://{AddressOf(machine)}:2379";

    /// <summary>Adds a rule of nftables for the packets that arrive at a machine.</summary>
    public Task FilterAsync(int machine, string rule)
    {
        _filtered.Add(machine);
        return NftAsync(
            machine,
            $"add table ip faults; add chain ip faults input {{ type filter hook input priority 0; }}; add rule ip faults input {rule}"
        );
    }

    public async Task HealAsync()
    {
        await Task.WhenAll(_filtered.Select(static machine => NftAsync(machine, "delete table ip faults")));
        _filtered.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _nameServers)
            server.Dispose();
        foreach (var link in Links.Append(Balancer))
            await link.DisposeAsync();
    }

    private static Task NftAsync(int machine, string commands) =>
        Shell.RunAsync($"nsenter --net=/run/netns/{machine} nft '{commands}'");
}
