using System.Globalization;
using System.Net;
using System.Net.Security;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests starts, restarts and signals as they come from scripts and unit files that were written for etcd.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class EverydayStartTests
{
    private const int FileSizeSignal = 25;

    /// <summary>
    /// USR1, ALRM, USR2, XCPU, XFSZ, VTALRM, PROF, IO and PWR end a process by default, but Go programs such as etcd
    /// ignore them.
    /// </summary>
    private static readonly int[] _harmless = [10, 14, 12, 24, FileSizeSignal, 26, 27, 29, 30];

    /// <summary>The old --initial-cluster stays in the unit file when the member's address or name changes.</summary>
    [Fact]
    public async Task Restart_WithAnotherAddressOrName_IgnoresTheOldInitialCluster()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        await StartAndStopAsync(member);
        var peer = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        using var moved = member.With("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer);
        await StartAndStopAsync(moved);
        using var renamed = member.With("--name", "other");
        await StartAndStopAsync(renamed);
        renamed.Process.Errors.Should().Contain("(ignored, because the member already has its data)");
    }

    [Fact]
    public async Task NewMember_WithANameInOneFlagAndItsAddressInAnother_Starts()
    {
        using var folder = new TestFolder();
        using var plain = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        using var member = plain.With(
            "--initial-advertise-peer-urls",
            string.Create(CultureInfo.InvariantCulture, $"http://localhost:{plain.PeerPort}")
        );
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        (await member.IsHealthyAsync()).Should().BeTrue();
    }

    [Fact]
    public async Task Member_WithMaximalDurations_ServesAUser()
    {
        using var folder = new TestFolder();
        // Set every duration flag to about the longest Go duration, except the archive's interval, which has a lower
        // maximum.
        var times = ServerOptions
            .Flags.All.OfType<ServerFlag<TimeSpan>>()
            .Except([ServerOptions.ArchiveIntervalFlag])
            .Select(static flag => $"--{flag.Name}=2562047h");
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            [.. times, "--auto-compaction-retention=2562047", "--auth-token-ttl=9000000000", "--bcrypt-cost=4"]
        );
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        foreach (var command in (string[])["user add root:pw", "auth enable", "--user root:pw put k v"])
        {
            var done = await Kvctl.Plain.RunAsync([
                "--endpoints",
                member.Endpoint,
                "--dial-timeout=1m",
                "--command-timeout=1m",
                .. command.Split(' '),
            ]);
            done.ExitCode.Should().Be(0, done.Errors);
        }
    }

    /// <summary>
    /// A shell starts background jobs with SIGINT ignored, but scripts still stop their members with that signal.
    /// </summary>
    [Fact]
    public async Task Signals_MeanWhatTheyMeanToEtcd()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess
            .OneMember("/bin/sh", folder.Combine("data"))
            .Behind("-c", "trap '' INT; exec \"$@\"", "sh", Checkout.Server);
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        foreach (var signal in _harmless)
            member.Process.Signal(signal);
        (await member.IsHealthyAsync()).Should().BeTrue();
        member.Process.Signal(ChildProcess.SignalInterrupt);
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        member.Process.ExitCode.Should().Be(0);
        member.Process.Errors.Should().ContainAll("closed the member", "closed etcd server");
    }

    /// <summary>Like etcd, the server tells HTTP from HTTPS by the first byte of a connection.</summary>
    [Fact]
    public async Task OnePort_ServesHttpAndHttps()
    {
        using var folder = new TestFolder();
        using var plain = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        var place = string.Create(CultureInfo.InvariantCulture, $"localhost:{plain.ClientPort}");
        using var member = plain.With(
            "--auto-tls",
            "--listen-client-urls",
            $"http://{place},https://{place}",
            "--advertise-client-urls",
            "https://" + place
        );
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        using var handler = new SocketsHttpHandler
        {
            SslOptions = new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = static (_, certificate, _, _) => certificate is not null,
            },
        };
        using var http = new HttpClient(handler);
        foreach (
            var (scheme, version) in new[]
            {
                ("http", HttpVersion.Version11),
                ("http", HttpVersion.Version20),
                ("https", HttpVersion.Version11),
                ("https", HttpVersion.Version20),
            }
        )
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, $"{scheme}://{place}/version")
            {
                Version = version,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            };
            using var answer = await http.SendAsync(request);
            (answer.StatusCode, answer.Version).Should().Be((HttpStatusCode.OK, version));
        }
    }

    /// <summary>
    /// An operator may try KvStore on the only copy of etcd's data. A refused start must leave that data unchanged, and
    /// say what to do.
    /// </summary>
    [Fact]
    public async Task DataDirectoryOfEtcd_IsNamedAndLeftAsItIs()
    {
        using var folder = new TestFolder();
        var data = folder.Combine("data");
        Directory.CreateDirectory(Path.Combine(data, "member/snap"));
        Directory.CreateDirectory(Path.Combine(data, "member/wal"));
        await File.WriteAllTextAsync(Path.Combine(data, "member/snap/db"), "bolt");
        await File.WriteAllTextAsync(Path.Combine(data, "member/wal/0000000000000000-0000000000000000.wal"), "log");
        var before = Describe(data);
        using var member = ServerProcess.OneMember(Checkout.Server, data, "--auto-tls", "--peer-auto-tls");
        member.Start();
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        member.Process.ExitCode.Should().Be(1);
        member
            .Process.Errors.Should()
            .Contain($"{data}/member/snap/db is a database of etcd, but {data}/member/wal has no log of etcd");
        member.Process.Errors.Should().Contain("give --wal-dir as etcd had it");
        Describe(data).Should().Equal(before);
    }

    private static List<string> Describe(string folder) =>
        [
            .. Directory
                .EnumerateFileSystemEntries(folder, "*", SearchOption.AllDirectories)
                .Append(folder)
                .Order(StringComparer.Ordinal)
                .Select(static path =>
                    $"{path} {new FileInfo(path).UnixFileMode} {File.GetLastWriteTimeUtc(path):O} {(File.Exists(path) ? File.ReadAllText(path) : "")}"
                ),
        ];

    private static async Task StartAndStopAsync(ServerProcess member)
    {
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        await member.TerminateAsync();
        member.Process.ExitCode.Should().Be(0);
    }
}
