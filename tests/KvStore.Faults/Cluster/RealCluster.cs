using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;

namespace KvStore.Faults;

/// <summary>Three members with mutual TLS, a spare machine for replacements, and the gRPC proxy.</summary>
internal sealed class RealCluster(RunOptions options) : IDisposable
{
    public const string ProxyEndpoint = "https://127.0.0.1:23790";

    private const string Files = Certificates.Folder;

    private readonly List<Member> _members = [];
    private int _membersMade;

    public IReadOnlyList<Member> Members => _members;

    public ServerProgram Proxy { get; } =
        new(
            Network.Clients,
            Path.Combine(options.Folder, "proxy.log"),
            [
                options.Server,
                "grpc-proxy",
                "start",
                "--endpoints="
                    + string.Join(
                        ',',
                        Network.Machines.Select(static machine => $"https://{Network.NameOf(machine)}:2379")
                    ),
                .. $"--cacert={Files}/ca.crt --cert={Files}/proxy.crt --key={Files}/proxy.key".Split(' '),
                .. TlsFlags(""),
            ]
        );

    public async Task FoundAsync()
    {
        int[] machines = [1, 2, 3];
        var initial = machines.Select(static machine => $"m{machine}={Member.PeerUrlOf(machine)}").ToList();
        foreach (var machine in machines)
            await StartMemberAsync(machine, initial, "new");
        Proxy.Start();
        await UntilHealthyAsync();
    }

    /// <summary>Waits until each member answers a linearizable read.</summary>
    public Task UntilHealthyAsync() => Waits.UntilAsync("all members to be healthy", async () =>
        {
            Proxy.MustRun();
            _members.ForEach(static member => member.Server.MustRun());
            await Task.WhenAll(
                _members.Select(static member =>
                    member.Client.CallAsync(Method.Range, Requests.Range("health"), TimeSpan.FromSeconds(2))
                )
            );
            return true;
        });

    public async Task<Member> FindLeaderAsync()
    {
        Member? leader = null;
        await Waits.UntilAsync("a leader", async () =>
        {
            var states = await Task.WhenAll(
                _members.Select(static member => member.Client.Library.Maintenance.StatusAsync())
            );
            leader = _members
                .Where((_, index) => states[index].Leader == states[index].Header.MemberId)
                .FirstOrDefault();
            return leader is not null;
        });
        return leader!;
    }

    /// <summary>Puts a new member on the spare machine in the place of one that runs or not.</summary>
    /// <param name="old">The member that leaves.</param>
    /// <param name="removesFirst">False: the leader exchanges the two in one step.</param>
    /// <param name="whileJoining">Is called when the new member has just been started.</param>
    public async Task ReplaceAsync(Member old, bool removesFirst, Func<Member, Task> whileJoining)
    {
        var calls = _members.First(member => member != old).Client.Library.Cluster;
        var machine = Network.Machines.Except(_members.Select(static member => member.Machine)).Single();
        async Task<IList<Protocol.Etcd.Member>> ListAsync() =>
            (await calls.ListAsync(new MemberListRequest { Linearizable = true })).Members;

        var oldId = 0UL;
        await Waits.UntilAsync("the list of members", async () =>
            (oldId = (await ListAsync()).Single(listed => listed.Name == old.Name).ID) != 0
        );
        if (removesFirst)
        {
            await Waits.UntilAsync($"the removal of {old}", async () =>
                (await ListAsync()).All(listed => listed.ID != oldId)
                || await calls.RemoveAsync(new MemberRemoveRequest { ID = oldId }) is not null
            );
        }

        var join = new JoinRequest { PeerUrls = { Member.PeerUrlOf(machine) }, Replaces = removesFirst ? 0 : oldId };
        await Waits.UntilAsync($"the addition of a member for {old}", async () =>
            await calls.JoinAsync(join) is not null
        );
        var initial = _members
            .Where(member => !removesFirst || member != old)
            .Select(static member => $"{member.Name}={Member.PeerUrlOf(member.Machine)}")
            .Append($"m{_membersMade + 1}={Member.PeerUrlOf(machine)}")
            .ToList();
        var added = await StartMemberAsync(machine, initial, "existing");
        await whileJoining(added);
        await Waits.UntilAsync($"{added} to take the place of {old}", async () =>
        {
            // On a busy machine, a joining member may time out while it asks its peers. systemd would restart it.
            if (added.Server.HasEndedWith("cannot fetch cluster info from peer urls"))
                added.Server.Start();
            added.Server.MustRun();
            return (await ListAsync()).All(listed => listed.ID != oldId && !listed.IsLearner && listed.Name != "");
        });
        _members.Remove(old);
        old.Dispose();
    }

    public void Dispose()
    {
        _members.ForEach(static member => member.Dispose());
        Proxy.Dispose();
    }

    private static string[] TlsFlags(string prefix) =>
        [
            $"--{prefix}cert-file={Files}/member.crt",
            $"--{prefix}key-file={Files}/member.key",
            $"--{prefix}trusted-ca-file={Files}/ca.crt",
        ];

    private async Task<Member> StartMemberAsync(int machine, IEnumerable<string> initialCluster, string state)
    {
        var name = $"m{++_membersMade}";
        var disk = new Disk(machine, options.HasImages);
        await disk.FormatAsync();
        string[] command =
        [
            options.Server,
            $"--name={name}",
            $"--data-dir={disk.DataDirectory}",
            $"--listen-client-urls={Network.EndpointOf(machine)}",
            $"--advertise-client-urls={Network.EndpointOf(machine)}",
            $"--listen-peer-urls=https://{Network.AddressOf(machine)}:2380",
            $"--initial-advertise-peer-urls={Member.PeerUrlOf(machine)}",
            $"--initial-cluster={string.Join(',', initialCluster)}",
            $"--initial-cluster-state={state}",
            .. TlsFlags(""),
            .. TlsFlags("peer-"),
            // These low limits make members flush their stores often, and catch up by snapshots.
            "--snapshot-count=300",
            "--snapshot-catchup-entries=100",
            "--watch-progress-notify-interval=1s",
            .. options.Kinds.Contains(FaultKind.DamagedStore) ? [StoreDamages.ScrubFlag] : Array.Empty<string>(),
            .. options.ServerFlags,
        ];
        var server = new ServerProgram(machine, Path.Combine(options.Folder, $"{name}.log"), command);
        var member = new Member(
            name,
            machine,
            disk,
            server,
            new DotNetClient(name, [Network.EndpointOf(machine)], Waits.CallTimeout)
        );
        _members.Add(member);
        server.Start();
        return member;
    }
}
