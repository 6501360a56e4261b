using System.Collections.Concurrent;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Testing;

/// <summary>
/// A cluster of real processes on loopback, whose members are named m1, m2 and so on. The cluster owns their processes,
/// files, faulty links, hanging disks and cgroups. Any thread may read <see cref="Members"/> while the test adds or
/// removes members.
/// </summary>
public sealed class ProcessCluster : IDisposable
{
    private static readonly TimeSpan _leaderTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Status calls time out, so that a frozen member cannot block the search for the leader.</summary>
    private static readonly CallOptions _statusCall = new() { Timeout = TimeSpan.FromSeconds(5) };

    /// <summary>Long enough for a TLS handshake on a busy machine.</summary>
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(10);

    private readonly ProcessClusterOptions _options;
    private readonly TestFolder _folder = new();
    private readonly List<ServerProcess> _owned = [];
    private readonly Lock _lock = new();
    private readonly Dictionary<string, FaultyLink> _links = [];
    private readonly Dictionary<string, HangingDisk> _disks = [];
    private readonly List<ControlGroup> _groups = [];
    private readonly ConcurrentQueue<GrpcChannel> _channels = [];
    private readonly ConcurrentDictionary<string, GrpcChannel> _sharedChannels = [];
    private readonly MemoryPeak? _peak;
    private int _membersMade;

    private ProcessCluster(ProcessClusterOptions options)
    {
        _options = options;
        _peak = options.BudgetsMebibytes is null ? null : new MemoryPeak(this);
    }

    /// <summary>The current members, whether they run or not.</summary>
    public IReadOnlyList<ServerProcess> Members { get; private set; } = [];

    public string[] Endpoints => [.. Members.Select(static member => member.Endpoint)];

    /// <summary>The folder of the certificates and keys. A test may change its files.</summary>
    public string Certificates => _options.Certificates ?? Folder("certs");

    /// <summary>
    /// The log of each member since its last start. Includes members that the test has dropped from the member list.
    /// </summary>
    public string Logs =>
        string.Concat(
            from member in _owned
            where member.WasStarted
            select $"--- {member.Name}\n{member.Process.Errors}"
        );

    /// <summary>The highest anonymous resident memory (RssAnon) that was measured in any member.</summary>
    public long PeakBytes =>
        _peak?.Bytes ?? throw new InvalidOperationException("only members with budgets are measured");

    internal GrpcChannelOptions ChannelOptions =>
        new() { Tls = _options.HasTls ? ClientTls() : null, ConnectTimeout = _connectTimeout };

    private string Scheme => _options.HasTls || _options.HasHttpsUrls ? "https" : "http";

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
    public Task StartAllAsync() => StartMembersAsync([.. Members]);

    /// <summary>
    /// Starts these members, waits until they serve, and returns them. A changed copy of a member takes that member's
    /// place, as with <see cref="Substitute"/>.
    /// </summary>
    public async Task<ServerProcess[]> StartMembersAsync(params ServerProcess[] members)
    {
        foreach (var member in members)
            Substitute(member).Start();
        foreach (var member in members)
            await member.UntilReadyAsync();
        return members;
    }

    /// <summary>
    /// Returns a path in the cluster's temporary folder. Pass a member's name to get its data directory.
    /// </summary>
    public string Folder(string name) => _folder.Combine(name);

    public string Url(ServerProcess member) => $"{Scheme}://{member.Endpoint}";

    /// <summary>
    /// The peer URL that the member advertises. If a FaultyLink (a TCP relay) is in front of the member, the URL has
    /// the relay's port.
    /// </summary>
    public string PeerUrl(ServerProcess member) =>
        $"{Scheme}://127.0.0.1:{(_options.HasLinks ? LinkOf(member).Port : member.PeerPort)}";

    /// <summary>The value of --initial-cluster that lists these members.</summary>
    public string InitialCluster(IEnumerable<ServerProcess> members) =>
        string.Join(',', members.Select(member => $"{member.Name}={PeerUrl(member)}"));

    /// <summary>
    /// Returns TLS options that trust the cluster's CA. The client's certificate comes from the given folder, by
    /// default from the cluster's own.
    /// </summary>
    public TlsClientOptions ClientTls(string? certificates = null, string name = "client") =>
        new()
        {
            CaFile = Path.Combine(Certificates, "ca.crt"),
            CertificateFile = Path.Combine(certificates ?? Certificates, name + ".crt"),
            KeyFile = Path.Combine(certificates ?? Certificates, name + ".key"),
        };

    /// <summary>
    /// Creates a second CA with the same name as the cluster's CA, and issues client and member certificates that the
    /// cluster does not trust. Returns their folder.
    /// </summary>
    public async Task<string> MakeForeignCertificatesAsync()
    {
        var folder = Folder("foreign");
        await TestCertificates.MakeSetAsync(folder, Members.Count);
        return folder;
    }

    /// <summary>The caller disposes the channel.</summary>
    internal GrpcChannel Connect(params IEnumerable<ServerProcess> members) =>
        new([.. members.Select(Url)], ChannelOptions);

    /// <summary>Opens a further connection to the member. The cluster disposes the channel. Any thread.</summary>
    internal GrpcChannel OpenChannel(ServerProcess member, GrpcChannelOptions options)
    {
        var channel = new GrpcChannel(Url(member), options with { Tls = ChannelOptions.Tls });
        _channels.Enqueue(channel);
        return channel;
    }

    /// <summary>The cluster's shared channel to the member, which never retries a call. Any thread.</summary>
    internal GrpcChannel ChannelOf(ServerProcess member) =>
        _sharedChannels.GetOrAdd(member.Name, _ => OpenChannel(member, new() { RepeatsMax = 0 }));

    /// <summary>
    /// Returns a kvctl runner for the endpoints of all members, or of the given member. With TLS, kvctl presents the
    /// client certificate.
    /// </summary>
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

    /// <summary>
    /// Prepares a new member that will join the existing cluster. The test must call MemberAdd, and then start the
    /// member.
    /// </summary>
    public async Task<ServerProcess> MakeJoinerAsync(params string[] further)
    {
        var made = await MakeMemberAsync();
        var joiner = WithPeers(made, [.. Members, made]).With(["--initial-cluster-state", "existing", .. further]);
        Members = [.. Members, Own(joiner)];
        return joiner;
    }

    /// <summary>
    /// Drops a member from <c>Members</c>. Its process runs until it exits or the cluster is disposed.
    /// </summary>
    public void Retire(ServerProcess member) => Members = [.. Members.Where(other => other != member)];

    /// <summary>
    /// Replaces the member of the same name in <c>Members</c> with a changed copy, such as <c>member.With(flags)</c>,
    /// and returns the copy. No process is started or ended. Several members may be replaced at once.
    /// </summary>
    public ServerProcess Substitute(ServerProcess variant)
    {
        lock (_lock)
            Members = [.. Members.Select(member => member.Name == variant.Name ? variant : member)];
        return Own(variant);
    }

    /// <summary>
    /// Takes ownership of the process, and returns it. The cluster disposes the process, so the caller must not.
    /// </summary>
    public ServerProcess Own(ServerProcess process)
    {
        lock (_lock)
        {
            if (!_owned.Contains(process))
                _owned.Add(process);
        }

        return process;
    }

    public HangingDisk DiskOf(ServerProcess member) => _disks[member.Name];

    /// <summary>The TCP relay that carries the connections which peers make to this member.</summary>
    public FaultyLink LinkOf(ServerProcess member) => _links[member.Name];

    /// <summary>Cuts the member off from its peers, also after a restart. Clients still reach it.</summary>
    public void CutOff(ServerProcess member)
    {
        // Heal any earlier partition first. FreezeProcess replaces a link's fault without releasing the bytes that the
        // earlier fault holds back.
        Heal(losesBytes: false);
        foreach (var link in _links.Values.Where(link => link != LinkOf(member)))
            link.FreezeProcess(member.PeerPort);
        LinkOf(member).Set(LinkFault.Freezes);
    }

    /// <summary>
    /// Ends the faults on all links between members. If <paramref name="losesBytes"/> is true, the connections are
    /// reset first, so the bytes that were held back never arrive.
    /// </summary>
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
        _peak?.Dispose();
        foreach (var channel in _channels)
            channel.Dispose();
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
        member = member.In(_options.Environment);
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

    /// <summary>
    /// Finds the member that has connected from this port. The member is identified by its peer port, not its process
    /// ID, so that a partition still applies after the member restarts.
    /// </summary>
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
        return member.In(_options.Environment.Concat(DiskOf(member).Environment).ToDictionary());
    }

    /// <summary>The test's own flags come last, so that they can override even --initial-cluster.</summary>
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
