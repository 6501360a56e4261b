using System.Runtime.Versioning;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests that the real programs run with the same Unix users, volumes and command lines as etcd.</summary>
[UnsupportedOSPlatform("windows")]
[Trait("Tier", "e2e")]
public sealed class StartAsInEtcdTests : IDisposable
{
    private const UnixFileMode Private = (UnixFileMode)0b111_000_000;

    /// <summary>
    /// Arguments for env that run a program as a user without a name or a home, as in a pod. The user may read all
    /// files, because the checkout may be in root's home.
    /// </summary>
    private static readonly string[] _asStranger =
    [
        "-u",
        "HOME",
        "setpriv",
        "--reuid=1000650000",
        "--regid=1000650000",
        "--clear-groups",
        "--inh-caps=+dac_read_search",
        "--ambient-caps=+dac_read_search",
    ];

    private readonly TestFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task UserWithoutHome_OnVolumesOfRoot_ServesWithTls_AndRestores()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess && OperatingSystem.IsLinux(), "needs root on Linux");
        File.SetUnixFileMode(_folder.Path, (UnixFileMode)0b111_001_001);
        var data = Volume("data");
        var log = Volume("log");
        var restored = Volume("restored");
        var snapshot = Path.Combine(Volume("backup"), "a.db");
        using var plain = ServerProcess.OneMember(
            "env",
            data,
            "--wal-dir",
            log,
            "--auto-tls",
            "--peer-auto-tls",
            "--peer-client-cert-auth"
        );
        using var withTls = plain.With("--listen-client-urls", "https://" + plain.Endpoint);
        using var member = withTls.Behind([.. _asStranger, Checkout.Server]);
        member.Start();
        await member.UntilReadyAsync();
        var own = Path.Combine(data, "fixtures/client");

        var saved = await ChildProcess.RunAsync(
            "env",
            [
                .. _asStranger,
                Checkout.Ctl,
                "--endpoints",
                member.Endpoint,
                "--dial-timeout=1m",
                "--insecure-skip-tls-verify",
                "--cert",
                own + "/cert.pem",
                "--key",
                own + "/key.pem",
                "snapshot",
                "save",
                snapshot,
            ]
        );
        var restore = await ChildProcess.RunAsync(
            "env",
            [.. _asStranger, Checkout.Ctl, "snapshot", "restore", snapshot, "--data-dir", restored]
        );

        (saved.ExitCode, restore.ExitCode).Should().Be((0, 0), saved.Errors + restore.Errors);
        restore.Errors.Should().Contain("other users can access the data directory");
        member
            .Process.Errors.Split('\n')
            .Where(static line => line.Contains("other users can access", StringComparison.Ordinal))
            .Should()
            .HaveCount(2);
        new[] { data, log, restored }
            .SelectMany(Directory.GetFileSystemEntries)
            .Should()
            .NotBeEmpty()
            .And.OnlyContain(static entry => (File.GetUnixFileMode(entry) & ~Private) == 0);
    }

    [Fact]
    public async Task MemoryLock_AboveTheLimit_IsAWarning()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs prlimit");
        string[] withoutPrivilege = Environment.IsPrivilegedProcess ? ["setpriv", "--bounding-set=-ipc_lock"] : [];
        using var plain = ServerProcess.OneMember("prlimit", _folder.Combine("data"), "--memory-mlock");
        using var member = plain.Behind(["--memlock=0", .. withoutPrivilege, Checkout.Server]);
        member.Start();

        await member.UntilReadyAsync();

        member.Process.Errors.Should().Contain("--memory-mlock: cannot lock the memory");
    }

    [Fact]
    public async Task RotatedLog_InANewFolderAndBesideTheConsole_GetsEveryLine()
    {
        var file = _folder.Combine("logs/member.log");
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            _folder.Combine("data"),
            "--enable-log-rotation",
            "--log-outputs",
            $"stderr,{file},/dev/stdout"
        );
        member.Start();
        await member.UntilReadyAsync();

        await member.TerminateAsync();

        // Each output has a queue of its own, so lines that two threads log at once may come in either order.
        var lines = SortedLines(await File.ReadAllTextAsync(file));
        lines.Should().ContainMatch("*ready to serve client requests*");
        SortedLines(member.Process.Errors).Should().Equal(lines);
        SortedLines(member.Process.Output).Should().Equal(lines);

        static string[] SortedLines(string log) => [.. log.Split('\n').Order(StringComparer.Ordinal)];
    }

    [Fact]
    public async Task Log_IntoAPipeByItsPath_IsWritten()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"), "--log-outputs=/dev/fd/2");
        member.Start();

        await member.UntilReadyAsync();

        (await member.IsHealthyAsync()).Should().BeTrue();
    }

    [Fact]
    public async Task Restore_WithoutDataDirectory_WritesToTheDefaultOfTheServer()
    {
        using var member = ServerProcess.OneMember(Checkout.Server, _folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();
        await CtlInFolder().SucceedAsync("--endpoints", member.Endpoint, "snapshot", "save", "a.db");

        await CtlInFolder()
            .SucceedAsync("snapshot", "restore", "a.db", "--name=m1", "--initial-cluster=m1=http://localhost:2380");

        Directory.GetFiles(_folder.Combine("m1.etcd/member/wal"), "*.wal").Should().NotBeEmpty();
    }

    [Fact]
    public async Task OfflineTool_MakesItsCompletionScript()
    {
        File.CreateSymbolicLink(_folder.Combine("etcdutl"), Checkout.Ctl);

        var script = await ChildProcess.RunAsync(_folder.Combine("etcdutl"), ["completion", "bash"]);

        script.Output.Should().Contain("_etcdutl", script.Errors);
    }

    /// <summary>
    /// A start script written for etcd keeps a member's data if the member logs a connection to a peer. So a removed
    /// member must never log such a connection, although its peers still know it for a minute.
    /// </summary>
    [Fact]
    public async Task MemberThatWasRemovedWhileDown_NeverReportsAConnection()
    {
        using var cluster = await ProcessCluster.StartAsync(
            new() { Flags = static _ => ["--strict-reconfig-check=false"] }
        );
        var first = cluster.Members[0];
        var second = cluster.Members[1];
        var returned = cluster.Members[2];
        var listed = await CtlInFolder().SucceedAsync("--endpoints", first.Endpoint, "member", "list");
        var id = listed.Split('\n').Single(static line => line.Contains(", m3,", StringComparison.Ordinal)).Split(',')[
            0
        ];
        await returned.TerminateAsync();
        await CtlInFolder().SucceedAsync("--endpoints", first.Endpoint, "member", "remove", id);
        // A linearizable list shows that the other member has applied the removal, too.
        (await CtlInFolder().SucceedAsync("--endpoints", second.Endpoint, "member", "list")).Should().NotContain(id);

        returned.Start();
        await returned.Process.WaitForExitAsync(Timeouts.Longer);

        returned
            .Process.Errors.Should()
            .Contain("the member has been permanently removed from the cluster")
            .And.NotContain("established TCP streaming connection");
    }

    private Kvctl CtlInFolder() =>
        new()
        {
            Flags = ["--dial-timeout=1m", "--command-timeout=1m"],
            Folder = _folder.Path,
            Timeout = Timeouts.Longer,
        };

    /// <summary>Creates a directory like Kubernetes' emptyDir: owned by root and writable by all.</summary>
    private string Volume(string name)
    {
        var path = Directory.CreateDirectory(_folder.Combine(name)).FullName;
        File.SetUnixFileMode(path, (UnixFileMode)0b111_111_111);
        return path;
    }
}
