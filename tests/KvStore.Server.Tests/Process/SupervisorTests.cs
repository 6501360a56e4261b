using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests the server's process as supervisors and test harnesses use it: environment, signals, output and exit codes.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class SupervisorTests
{
    [Fact]
    public async Task AlmostNoEnvironment_StartsServesAndStops()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess
            .OneMember("/usr/bin/env", folder.Combine("data"))
            .Behind("-i", "PATH=" + Environment.GetEnvironmentVariable("PATH"), Checkout.Server);
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        (await member.IsHealthyAsync()).Should().BeTrue();
        await member.TerminateAsync();
        member.Process.ExitCode.Should().Be(0);
        member.Process.Errors.Should().NotContain("\"level\":\"error\"");
    }

    [Fact]
    public async Task PseudoTerminal_WithBothOutputsMerged_HasTheReadyLine()
    {
        using var folder = new TestFolder();
        using var plain = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        var words = string.Join(' ', plain.Arguments.Select(word => $"'{word}'"));
        // `script` runs the server on a pseudo-terminal and copies its output. `env` restores SIGINT, which is ignored
        // if a shell runs the tests in the background.
        using var terminal = ChildProcess.Start(
            "script",
            ["-qefc", $"exec env --default-signal=INT TERM=xterm {Checkout.Server} {words}", "/dev/null"]
        );
        await Until.TrueAsync(
            () => terminal.Output.Contains("ready to serve client requests", StringComparison.Ordinal),
            Timeouts.Usual
        );
        (await plain.IsHealthyAsync()).Should().BeTrue();
        // Type Ctrl-C.
        await terminal.Input.WriteAsync('\u0003');
        await terminal.Input.FlushAsync();
        await terminal.WaitForExitAsync(Timeouts.Usual);
        terminal.ExitCode.Should().Be(0);
        terminal.Output.Should().Contain("closed the member").And.StartWith("{").And.NotContain("\e");
    }

    [Fact]
    public async Task Interrupt_StopsInOrder()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        // SIGINT from a terminal and SIGTERM from a script may arrive together. The second signal must not cut the
        // shutdown short.
        member.Process.Signal(ChildProcess.SignalInterrupt);
        member.Process.Signal(ChildProcess.SignalTerminate);
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        member.Process.ExitCode.Should().Be(0);
        member.Process.Errors.Should().Contain("closed the member");
    }

    [Fact]
    public async Task Terminated_WhileItLooksForItsCluster_StopsInOrder()
    {
        using var folder = new TestFolder();
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var alone = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        var cluster = string.Create(
            CultureInfo.InvariantCulture,
            $"other=http://{silent.LocalEndpoint},joiner=http://127.0.0.1:{alone.PeerPort}"
        );
        using var joiner = alone.With(
            "--name",
            "joiner",
            "--initial-cluster",
            cluster,
            "--initial-cluster-state",
            "existing"
        );
        joiner.Start();
        // Wait until the joining member has connected to the peer that never answers.
        using var question = await silent.AcceptTcpClientAsync().WaitAsync(Timeouts.Usual);
        joiner.Process.Signal(ChildProcess.SignalTerminate);
        await joiner.Process.WaitForExitAsync(Timeouts.Usual);
        joiner.Process.ExitCode.Should().Be(0);
        joiner.Process.Errors.Should().Contain("\"msg\":\"stopped\"");
        joiner.Process.Errors.Should().NotContain("closed the member");
    }

    [Fact]
    public async Task LogDirectoryOfItsOwn_HoldsTheLog()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--wal-dir",
            folder.Combine("wal"),
            "--unsafe-no-fsync"
        );
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        Directory.GetFiles(folder.Combine("wal")).Should().NotBeEmpty();
        Directory.Exists(Path.Combine(folder.Combine("data"), "member", "wal")).Should().BeFalse();
        await member.KillAsync();
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
    }

    /// <summary>
    /// A file size limit simulates a full disk. The log must say what failed and in which file, without a stack trace
    /// (D6 in testing/failures.md).
    /// </summary>
    [Fact]
    public async Task DiskThatTakesNoMore_EndsTheProcessWithOneRecord()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync(Timeouts.Usual);
        var limited = await ChildProcess.RunAsync(
            "prlimit",
            ["--pid", member.Process.Id.ToString(CultureInfo.InvariantCulture), "--fsize=1048576"],
            limit: Timeouts.Usual
        );
        limited.ExitCode.Should().Be(0, limited.Errors);
        using var channel = new GrpcChannel("http://" + member.Endpoint);
        var value = new string('v', 100_000);
        await Awaiting(async () =>
            {
                for (var i = 0; i < 1000; i++)
                    await channel.PutAsync("k", value);
            })
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        member.Process.ExitCode.Should().Be(1);
        member.Process.Errors.Should().NotContain("   at ");
        var record = member
            .Process.Errors.Split('\n')
            .Should()
            .ContainSingle(line => line.Contains("\"level\":\"error\"", StringComparison.Ordinal))
            .Which;
        record.Should().Contain("the storage failed; the process is stopping");
        record.Should().Contain(folder.Combine("data"));
    }

    [Theory]
    [InlineData("--version")]
    [InlineData("-version")]
    public async Task Version_BeginsAsEtcds(string flag)
    {
        var result = await ChildProcess.RunAsync(Checkout.Server, [flag], limit: Timeouts.Usual);
        result.ExitCode.Should().Be(0);
        var lines = result.Output.Split('\n');
        lines[0].Should().MatchRegex(@"^etcd Version: 3\.7\.\d+$");
        lines[1].Should().StartWith("Git SHA: ");
        lines[2].Should().StartWith("Go Version: ");
        lines[3].Should().StartWith("Go OS/Arch: ");
        result.Errors.Should().BeEmpty();
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("-h")]
    public async Task Help_ListsFlagsAsEtcdDoes(string flag)
    {
        var result = await ChildProcess.RunAsync(Checkout.Server, [flag], limit: Timeouts.Usual);
        result.ExitCode.Should().Be(0);
        // controller-runtime looks for --unsafe-no-fsync in the help before it passes that flag.
        result.Output.Should().Contain("--unsafe-no-fsync");
        result.Output.Should().Contain("  --name 'default'");
    }
}
