using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Testing;

/// <summary>
/// A cluster of real processes on loopback, whose members are named m1, m2 and so on. The cluster owns their processes,
/// files, links, disks and control groups. Any thread may read <see cref="Members"/> while the test changes them.
/// </summary>
public sealed class ProcessCluster : IDisposable
{
    private static readonly TimeSpan _leaderTimeout = TimeSpan.FromMinutes(2);

    /// <summary>A stopped member must not hold up the search for the leader.</summary>
    private static readonly CallOptions _statusCall = new() { Timeout = TimeSpan.FromSeconds(5) };

    /// <summary>Long enough for a TLS handshake on a busy machine.</summary>
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(10);

    private readonly ProcessClusterOptions _options;
    private readonly TestFolder _folder = new();
    private readonly List<ServerProcess> _owned = [];
    private readonly Dictionary<string, FaultyLink> _links = [];
    private readonly Dictionary<string, HangingDisk> _disks = [];
    private readonly List<ControlGroup> _groups = [];
    private int _membersMade;

    private ProcessCluster(ProcessClusterOptions options) => _options = options;

    /// <summary>The current members, whether they run or not.</summary>
    public IReadOnlyList<ServerProcess> Members { get; private set; } = [];

    public string[] Endpoints => [.. Members.Select(static member => member.Endpoint)];

    /// <summary>The folder of the certificates and keys. A test may change its files.</summary>
    public string Certificates => _options.Certificates ?? Folder("certs");

    /// <summary>The logs of all members, also of retired and substituted ones, since each was last started.</summary>
    public string Logs =>
        string.Concat(
            from member in _owned
            where member.WasStarted
            select $"--- {member.Name}\n{member.Process.Errors}"
        );

    public GrpcChannelOptions ChannelOptions =>
        new() { Tls = _options.HasTls ? ClientTls() : null, ConnectTimeout = _connectTimeout };

    private string Scheme => _options.HasTls ? "https" : "http";

    /// <summary>Starts all members, and waits until they serve.</summary>
    public static Task<ProcessCluster> StartAsync(ProcessClusterOptions options) => CreateAsync(options, starts: true);

    public static Task<ProcessCluster> StartWithTlsAsync(int members, params string[] flags) =>
        StartWithTlsAsync(members, _ => flags);

    public static Task<ProcessCluster> StartWithTlsAsync(int members, Func<string, string[]> flags) =>
        StartAsync(
            new ProcessClusterOptions
            {
                Members = members,
                HasTls = true,
                Flags = flags,
            }
        );

    /// <summary>Makes a cluster whose members the test starts itself.</summary>
    public static Task<ProcessCluster> MakeAsync(ProcessClusterOptions options) => CreateAsync(options, starts: false);

    /// <summary>Starts all members, of which none may be running, and waits until they serve.</summary>
    public async Task StartAllAsync()
    {
        foreach (var member in Members)
            member.Start();
        foreach (var member in Members)
            await member.UntilReadyAsync();
    }

    /// <summary>A path in the cluster's folder. A member's name gives its data directory.</summary>
    public string Folder(string name) => _folder.Combine(name);

    public string Url(ServerProcess member) => $"{Scheme}://{member.Endpoint}";

    /// <summary>The peer URL that the member advertises. In a cluster with links, it is the link's.</summary>
    public string PeerUrl(ServerProcess member) =>
        $"{Scheme}://127.0.0.1:{(_options.HasLinks ? LinkOf(member).Port : member.PeerPort)}";

    /// <summary>The value of --initial-cluster that lists these members.</summary>
    public string InitialCluster(IEnumerable<ServerProcess> members) =>
        string.Join(',', members.Select(member => $"{member.Name}={PeerUrl(member)}"));

    /// <summary>Trusts the cluster's authority, and presents a certificate, which may be foreign.</summary>
    public TlsClientOptions ClientTls(string? certificates = null, string name = "client") =>
        new()
        {
            CaFile = Path.Combine(Certificates, "ca.crt"),
            CertificateFile = Path.Combine(certificates ?? Certificates, name + ".crt"),
            KeyFile = Path.Combine(certificates ?? Certificates, name + ".key"),
        };

    /// <summary>
    /// Makes another authority of the same name, with certificates for the client and the members. Returns the folder.
    /// </summary>
    public async Task<string> MakeForeignCertificatesAsync()
    {
        var folder = Folder("foreign");
        await TestCertificates.MakeSetAsync(folder, Members.Count);
        return folder;
    }

    /// <summary>The caller disposes the channel.</summary>
    public GrpcChannel Connect(params IEnumerable<ServerProcess> members) =>
        new([.. members.Select(Url)], ChannelOptions);

    /// <summary>kvctl with the client's certificate, and with the endpoints of all members or of only one.</summary>
    public Kvctl Ctl(ServerProcess? only = null)
    {
        var endpoints = only is null ? string.Join(',', Members.Select(Url)) : Url(only);
        var kvctl = Kvctl.Plain.With("--endpoints", endpoints, "--dial-timeout=10s", "--command-timeout=10s");
        return _options.HasTls ? kvctl.With(TestCertificates.CtlFlags(Certificates, "client")) : kvctl;
    }

    /// <summary>Waits until a member says that it leads, and returns that member.</summary>
    public async Task<ServerProcess> LeaderAsync()
    {
        var leader = await Until.ResultAsync(
            FindLeaderAsync,
            static found => found is not null,
            _leaderTimeout,
            interval: TimeSpan.FromMilliseconds(20),
            what: "a member leads"
        );
        return leader!;
    }

    /// <summary>Makes the next member. The test adds it by a call to the cluster, and then starts it.</summary>
    public async Task<ServerProcess> MakeJoinerAsync(params string[] further)
    {
        var made = await MakeMemberAsync();
        var joiner = WithPeers(made, [.. Members, made]).With(["--initial-cluster-state", "existing", .. further]);
        Members = [.. Members, Own(joiner)];
        return joiner;
    }

    /// <summary>Drops a member from the list. Its process runs until it exits or the cluster is disposed.</summary>
    public void Retire(ServerProcess member) => Members = [.. Members.Where(other => other != member)];

    /// <summary>
    /// Lists a variant of a member, such as <c>member.With(flags)</c>, in that member's place, and returns the variant.
    /// No process is started or ended.
    /// </summary>
    public ServerProcess Substitute(ServerProcess variant)
    {
        Members = [.. Members.Select(member => member.Name == variant.Name ? variant : member)];
        return Own(variant);
    }

    /// <summary>Returns the process, which now ends with the cluster. The caller must not dispose it.</summary>
    public ServerProcess Own(ServerProcess process)
    {
        if (!_owned.Contains(process))
            _owned.Add(process);
        return process;
    }

    public HangingDisk DiskOf(ServerProcess member) => _disks[member.Name];

    /// <summary>The link that carries the connections which peers make to this member.</summary>
    public FaultyLink LinkOf(ServerProcess member) => _links[member.Name];

    /// <summary>Cuts the member off from its peers, also after a restart. Clients still reach it.</summary>
    public void CutOff(ServerProcess member)
    {
        // End an earlier partition first. FreezeProcess would leave that partition's bytes frozen for ever.
        Heal(losesBytes: false);
        foreach (var link in _links.Values.Where(link => link != LinkOf(member)))
            link.FreezeProcess(member.PeerPort);
        LinkOf(member).Set(LinkFault.Freezes);
    }

    /// <summary>Ends the faults of all links. To lose bytes, the links first reset their connections.</summary>
    public void Heal(bool losesBytes)
    {
        if (losesBytes)
            SetLinks(LinkFault.Resets);
        SetLinks(LinkFault.None);
    }

    public void SetLinks(LinkFault fault)
    {
        foreach (var link in _links.Values)
            link.Set(fault);
    }

    public void Dispose()
    {
        _owned.ForEach(static process => process.Dispose());
        // Task.Run keeps the link's continuations off the test's synchronization context, whose thread is blocked here.
        foreach (var link in _links.Values)
            Task.Run(() => link.DisposeAsync().AsTask()).GetAwaiter().GetResult();
        foreach (var disk in _disks.Values)
            disk.Dispose();
        _groups.ForEach(static group => group.Dispose());
        _folder.Dispose();
    }

    private static async Task<ProcessCluster> CreateAsync(ProcessClusterOptions options, bool starts)
    {
        var cluster = new ProcessCluster(options);
        try
        {
            await cluster.MakeFoundersAsync();
            if (starts)
                await cluster.StartAllAsync();
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    private async Task MakeFoundersAsync()
    {
        if (_options is { HasTls: true, Certificates: null })
            await TestCertificates.CopySharedSetAsync(Certificates);
        List<ServerProcess> founders = [];
        while (founders.Count < _options.Members)
            founders.Add(await MakeMemberAsync());
        Members = [.. founders.Select(founder => Own(WithPeers(founder, founders)))];
    }

    private async Task<ServerProcess> MakeMemberAsync()
    {
        var index = _membersMade++;
        var name = $"m{index + 1}";
        var ports = _options.Ports?[index] ?? FreePorts.TakePair();
        var member = ServerProcess.OnLoopback(_options.Program, name, Folder(name), Scheme, ports);
        if (_options.HasTls)
            member = await WithTlsAsync(member);
        if (_options.HasLinks)
            member = WithLink(member);
        if (_options.BudgetsMebibytes is { } budgets)
            member = WithBudget(member, bytes: budgets[index] << 20);
        if (_options.HasHangingDisks)
            member = await WithDiskAsync(member);
        return member;
    }

    private async Task<ServerProcess> WithTlsAsync(ServerProcess member)
    {
        var name = _options.SharesCertificate ? "m1" : member.Name;
        if (!File.Exists(Path.Combine(Certificates, name + ".crt")))
            await TestCertificates.MakeMemberAsync(Certificates, name);
        return member.With(TestCertificates.MemberFlags(Certificates, name));
    }

    private ServerProcess WithLink(ServerProcess member)
    {
        _links[member.Name] = new FaultyLink(member.PeerPort) { FindProcess = FindDialer };
        return member.With("--initial-advertise-peer-urls", PeerUrl(member));
    }

    /// <summary>Returns a peer port instead of a process ID, so that a partition outlasts a restart.</summary>
    private int? FindDialer(int port)
    {
        var started = Members.Where(static member => member.WasStarted).ToList();
        var process = SocketOwners.Find(port, started.Select(static member => member.Process.Id));
        return started.Find(member => member.Process.Id == process)?.PeerPort;
    }

    private ServerProcess WithBudget(ServerProcess member, long bytes)
    {
        if (!_options.HasControlGroups)
            return member.With($"--memory-bytes={bytes}");
        _groups.Add(new ControlGroup(bytes));
        return _groups[^1].Hold(member);
    }

    private async Task<ServerProcess> WithDiskAsync(ServerProcess member)
    {
        _disks[member.Name] = await HangingDisk.CreateAsync();
        return member.In(DiskOf(member).Environment);
    }

    /// <summary>The test's flags come after --initial-cluster, so that they can override it too.</summary>
    private ServerProcess WithPeers(ServerProcess member, IEnumerable<ServerProcess> all) =>
        member.With(["--initial-cluster", InitialCluster(all), .. _options.Flags(member.Name)]);

    private async Task<ServerProcess?> FindLeaderAsync()
    {
        foreach (var member in Members)
        {
            using var channel = Connect(member);
            try
            {
                var status = await channel.UnaryAsync(
                    GrpcPaths.Status,
                    new StatusRequest(),
                    StatusResponse.Parser,
                    _statusCall
                );
                if (status.Leader != 0 && status.Leader == status.Header.MemberId)
                    return member;
            }
            catch (GrpcException)
            {
                // This member is down or starting: ask the next member.
            }
        }

        return null;
    }
}
