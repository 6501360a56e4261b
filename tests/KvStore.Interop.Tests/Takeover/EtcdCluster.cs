using System.Security.Cryptography;
using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A <see cref="ProcessCluster"/> with TLS and users. Each member runs as etcd or as KvStore, with the same flags and
/// the same directory.
/// </summary>
internal sealed class EtcdCluster : IDisposable
{
    public const string SetAside = ".before-takeover";

    private readonly ProcessCluster _cluster;

    private EtcdCluster(ProcessCluster cluster) => _cluster = cluster;

    public static string Etcdutl => Path.Combine(Path.GetDirectoryName(Checkout.Etcdctl)!, "etcdutl");

    /// <summary>The process that was last started for each member.</summary>
    public List<ServerProcess> Members => [.. _cluster.Members];

    /// <summary>The flags with which kvctl and etcdctl act as root.</summary>
    public string[] Access =>
        [.. TestCertificates.CtlFlags(_cluster.Certificates, "root"), "--dial-timeout=1m", "--command-timeout=1m"];

    /// <summary>
    /// Starts an etcd cluster with the users "root" and "writer", who may read and write all keys. <paramref
    /// name="flags"/> takes an initial member's data directory, and returns further flags for that member.
    /// </summary>
    public static async Task<EtcdCluster> StartAsync(
        int members,
        Func<string, string[]>? flags = null,
        int? started = null,
        string? program = null
    )
    {
        var options = new ProcessClusterOptions
        {
            Members = members,
            Program = Checkout.Etcd,
            HasTls = true,
            SharesCertificate = true,
            Flags = static _ => ["--bcrypt-cost=4", "--strict-reconfig-check=false"],
        };
        var cluster = new EtcdCluster(await ProcessCluster.MakeAsync(options));
        try
        {
            await cluster.FoundAsync(program ?? Checkout.Etcd, started ?? members, flags ?? (static _ => []));
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Waits for a condition. It polls every 10 ms, because some stages of converting etcd's data are short.
    /// </summary>
    public static Task UntilAsync(Func<bool> condition, Func<string> details) =>
        Until.TrueAsync(condition, Timeouts.Longer, TimeSpan.FromMilliseconds(10), details);

    public static async Task UntilLoggedAsync(ServerProcess member, string text)
    {
        await UntilAsync(
            () => member.Process.HasExited || member.Process.Errors.Contains(text, StringComparison.Ordinal),
            () => member.Process.Errors
        );
        if (member.Process.HasExited)
            await member.Process.WaitForExitAsync(Timeouts.Longer);
        member.Process.Errors.Should().Contain(text);
    }

    public static async Task<string> RunAsync(string program, params string[] words)
    {
        var result = await ChildProcess.RunAsync(program, words, limit: Timeouts.Longer);
        result.ExitCode.Should().Be(0, $"{program} {string.Join(' ', words)}:\n{result.Output}\n{result.Errors}");
        return result.Output;
    }

    public static string FlagOf(ServerProcess member, string flag) =>
        member.Arguments[member.Arguments.ToList().LastIndexOf(flag) + 1];

    /// <summary>Lists the path and SHA-256 hash of each file that etcd wrote in a data directory.</summary>
    public static List<string> Fingerprint(string directory) =>
        [
            .. EtcdFiles(directory)
                .Select(path =>
                {
                    using var file = File.OpenRead(SetAsideOr(path));
                    return $"{path} {Convert.ToHexString(SHA256.HashData(file))}";
                }),
        ];

    /// <summary>
    /// Returns the current path of one of etcd's files. When KvStore takes over etcd's data directory, it may rename
    /// the file with the suffix ".before-takeover".
    /// </summary>
    public static string SetAsideOr(string path) => File.Exists(path + SetAside) ? path + SetAside : path;

    /// <summary>
    /// Lists etcd's files in a data directory under their original names, without the files that KvStore added.
    /// </summary>
    public static IEnumerable<string> EtcdFiles(string directory) =>
        Directory
            .EnumerateFiles(directory, "*", SearchOption.AllDirectories)
            .Where(static path =>
                !path.Contains("/kvstore/", StringComparison.Ordinal)
                && Path.GetFileName(path) is not ("proxy" or "identity" or "identity.new" or "last-run" or "last-crash")
            )
            .Where(static path => !path.EndsWith(SetAside, StringComparison.Ordinal))
            .Order(StringComparer.Ordinal);

    public string PathOf(string name) => _cluster.Folder(name);

    /// <summary>Restarts a member that has exited with the given program: etcd or KvStore.</summary>
    public ServerProcess Start(int member, string program) =>
        _cluster.Substitute(StartBeside(Members[member], program));

    /// <summary>Starts a program with a member's flags, and with further flags that override them.</summary>
    public ServerProcess StartBeside(ServerProcess member, string program, params string[] further)
    {
        var process = _cluster.Own(member.RunBy(program).With(further));
        process.Start();
        return process;
    }

    public async Task<string> RefusalAsync(ServerProcess member, string program, params string[] further)
    {
        var refused = StartBeside(member, program, further).Process;
        await refused.WaitForExitAsync(Timeouts.Longer);
        refused.ExitCode.Should().Be(1, refused.Errors);
        return refused.Errors;
    }

    public KvClient Client(string? user, params IEnumerable<ServerProcess> members) =>
        new(
            new KvClientOptions
            {
                Endpoints = [.. members.Select(_cluster.Url)],
                Tls = _cluster.ClientTls(name: "root"),
                User = user,
                Password = user is null ? null : "secret",
                CallTimeout = Timeouts.Longer,
                ConnectTimeout = TimeSpan.FromSeconds(20),
            }
        );

    /// <summary>Adds a member that is not started yet.</summary>
    public async Task AddLearnerAsync()
    {
        var learner = await _cluster.MakeJoinerAsync();
        using var root = Client(user: null, Members[0]);
        await root.Cluster.AddAsync(
            new MemberAddRequest { PeerURLs = { _cluster.PeerUrl(learner) }, IsLearner = true }
        );
    }

    /// <summary>
    /// Moves the cluster from KvStore back to etcd, with the commands of "Go back to etcd" in docs/operate/takeover.md.
    /// </summary>
    public async Task GoBackAsync()
    {
        await RunAsync(
            Checkout.Ctl,
            [.. Access, "--endpoints", "https://" + Members[0].Endpoint, "snapshot", "save", PathOf("back.db")]
        );
        await Task.WhenAll(Members.Select(static member => member.TerminateAsync()));
        foreach (var member in Members)
        {
            var result = await RunWayBackAsync(member);
            result.ExitCode.Should().Be(0, result.Errors);
        }

        await StartAllAsync(Checkout.Etcd);
    }

    /// <summary>
    /// Runs the commands of "Go back to etcd" in docs/operate/takeover.md for one member, in a shell without <c>set
    /// -e</c>.
    /// </summary>
    public async Task<ProcessResult> RunWayBackAsync(ServerProcess member)
    {
        var guide = await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "docs/operate/takeover.md"));
        var block = Regex.Match(guide, "```sh back-to-etcd\n(.*?)```", RegexOptions.Singleline).Groups[1].Value;
        block.Should().NotBeEmpty();
        return await ChildProcess.RunAsync(
            "env",
            [
                "-C",
                PathOf(""),
                $"PATH={Path.GetDirectoryName(Etcdutl)}:/usr/bin:/bin",
                $"DATA={PathOf(member.Name)}",
                $"NAME={member.Name}",
                $"PEER_URL={_cluster.PeerUrl(member)}",
                $"CLUSTER={FlagOf(Members[^1], "--initial-cluster")}",
                "bash",
                "-uc",
                block,
            ],
            limit: Timeouts.Longer
        );
    }

    public async Task StartAllAsync(string program) =>
        await Task.WhenAll(
            Enumerable.Range(0, Members.Count).Select(member => Start(member, program).UntilReadyAsync())
        );

    public void Dispose() => _cluster.Dispose();

    private async Task FoundAsync(string program, int started, Func<string, string[]> flags)
    {
        await TestCertificates.MakeAsync(_cluster.Certificates, "client", "root");
        foreach (var founder in Members)
            _cluster.Substitute(founder.With(flags(PathOf(founder.Name))));
        await Task.WhenAll(Enumerable.Range(0, started).Select(member => Start(member, program).UntilReadyAsync()));
        using var client = Client(user: null, Members[0]);
        foreach (var name in new[] { "root", "writer" })
        {
            await client.Auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = "secret" });
            await client.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = name });
            await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
        }

        var all = new Permission
        {
            PermType = Permission.Types.Type.Readwrite,
            Key = KeyRanges.FromKey,
            RangeEnd = KeyRanges.FromKey,
        };
        await client.Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "writer", Perm = all });
        await client.Auth.EnableAsync(new AuthEnableRequest());
    }
}
