using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests the output of a member that cannot start: one record that names the flag or the file, the exit code, and no
/// stack trace.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class StartRefusalTests
{
    [Theory]
    [InlineData(2, "flag provided but not defined: -no-such", "--no-such=1")]
    [InlineData(2, "invalid value \"x\" for flag -heartbeat-interval", "--heartbeat-interval=x")]
    [InlineData(2, "invalid value \"maybe\" for flag -initial-cluster-state", "--initial-cluster-state=maybe")]
    [InlineData(
        1,
        "--election-timeout[200ms] should be at least as 5 times as --heartbeat-interval[100ms]",
        "--election-timeout=200"
    )]
    public async Task WrongFlag_IsOneLine(int exitCode, string message, string argument)
    {
        var result = await ChildProcess.RunAsync(Checkout.Server, [argument], limit: Timeouts.Usual);
        result.ExitCode.Should().Be(exitCode);
        result.Errors.Should().StartWith(message);
        result.Errors.Should().NotContain("   at ");
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("--version")]
    public async Task OutputOnAFullDisk_IsOneLine(string argument)
    {
        var result = await ChildProcess.RunAsync("bash", ["-c", $"'{Checkout.Server}' {argument} > /dev/full"]);
        (result.ExitCode, result.Errors).Should().Be((1, "standard output: No space left on device\n"));
    }

    /// <summary>
    /// The refused start must write nothing, so that a start with another port is still a first start.
    /// </summary>
    [Theory]
    [InlineData("--listen-client-urls")]
    [InlineData("--listen-peer-urls")]
    [InlineData("--listen-metrics-urls")]
    [InlineData("--listen-client-http-urls")]
    public async Task PortInUse_IsOneLineThatNamesTheFlag_AndLeavesNothing(string flag)
    {
        using var folder = new TestFolder();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var url = string.Create(
            CultureInfo.InvariantCulture,
            $"http://127.0.0.1:{((IPEndPoint)listener.LocalEndpoint).Port}"
        );
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"), flag, url);
        AssertRefusal(await EndAsync(member), $"{flag}: Failed to bind to address {url}: address already in use");
        Directory.GetFileSystemEntries(folder.Path).Should().BeEmpty();
    }

    /// <summary>
    /// The member must detect the conflict itself, because the kernel lets two sockets bind one port until one of them
    /// listens.
    /// </summary>
    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("0.0.0.0")]
    [InlineData("[::]")]
    [InlineData("localhost")]
    public async Task PortGivenTwice_IsRefused(string host)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        using var twice = member.With(
            "--listen-metrics-urls",
            string.Create(CultureInfo.InvariantCulture, $"http://{host}:{member.ClientPort}")
        );
        AssertRefusal(
            await EndAsync(twice),
            "--listen-metrics-urls: Failed to bind to address",
            "address already in use"
        );
        Directory.GetFileSystemEntries(folder.Path).Should().BeEmpty();
    }

    [Fact]
    public async Task LogInAFile_HoldsTheReason_AndTheTerminalShowsIt()
    {
        using var folder = new TestFolder();
        await File.WriteAllTextAsync(folder.Combine("data"), "");
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--log-outputs",
            folder.Combine("log"),
            "--log-level",
            "fatal"
        );
        var process = await EndAsync(member);
        process.ExitCode.Should().Be(1);
        var shown = process.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries).Should().ContainSingle().Which;
        shown.Should().Contain(folder.Combine("data"));
        using var record = JsonDocument.Parse(
            (await File.ReadAllLinesAsync(folder.Combine("log"))).Should().ContainSingle().Which
        );
        record.RootElement.GetProperty("level").GetString().Should().Be("fatal");
        record.RootElement.GetProperty("error").GetString().Should().Be(shown);
    }

    [Fact]
    public async Task DataDirectoryOfARunningMember_IsRefused()
    {
        using var folder = new TestFolder();
        using var first = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        first.Start();
        await first.UntilReadyAsync();
        using var second = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        AssertRefusal(await EndAsync(second), "another process holds the lock", folder.Combine("data"));
        first.Process.HasExited.Should().BeFalse();
    }

    [Fact]
    public async Task KeyOfAnotherCertificate_IsRefused()
    {
        using var folder = new TestFolder();
        await MakeCertificatesAsync(folder.Path);
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--listen-metrics-urls",
            "https://127.0.0.1:0",
            "--cert-file",
            folder.Combine("m1.crt"),
            "--key-file",
            folder.Combine("m2.key")
        );
        AssertRefusal(await EndAsync(member), "cannot use the client certificate", folder.Combine("m1.crt"));
    }

    [Theory]
    [InlineData("")]
    [InlineData("no certificate")]
    [InlineData("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")]
    public async Task InvalidCaFile_IsRefused(string content)
    {
        using var folder = new TestFolder();
        await MakeCertificatesAsync(folder.Path);
        await File.WriteAllTextAsync(folder.Combine("ca.crt"), content);
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--peer-cert-file",
            folder.Combine("m1.crt"),
            "--peer-key-file",
            folder.Combine("m1.key"),
            "--peer-trusted-ca-file",
            folder.Combine("ca.crt")
        );
        AssertRefusal(await EndAsync(member), "cannot use the peer CA file", folder.Combine("ca.crt"));
    }

    [Fact]
    public async Task CertificateThatIsNotThere_IsRefused()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--listen-metrics-urls",
            "https://127.0.0.1:0",
            "--cert-file",
            folder.Combine("none.crt"),
            "--key-file",
            folder.Combine("none.key")
        );
        var process = await EndAsync(member);
        (process.ExitCode, process.Errors)
            .Should()
            .Be((1, $"--cert-file: open {folder.Combine("none.crt")}: no such file\n"));
    }

    [Fact]
    public async Task DataDirectoryThatIsAFile_IsRefused()
    {
        using var folder = new TestFolder();
        await File.WriteAllTextAsync(folder.Combine("data"), "");
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        AssertRefusal(await EndAsync(member), folder.Combine("data"));
    }

    /// <summary>
    /// A member that has lost its write-ahead log must refuse to start. That also holds with
    /// --initial-cluster-state=existing, where it could otherwise get its old ID from its peers, like a new member (C8
    /// in testing/failures.md).
    /// </summary>
    [Theory]
    [InlineData("new")]
    [InlineData("existing")]
    public async Task LogThatIsGone_IsRefused(string state)
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--wal-dir",
            folder.Combine("wal")
        );
        member.Start();
        await member.UntilReadyAsync();
        await member.KillAsync();
        Directory.Delete(folder.Combine("wal"), recursive: true);
        for (var i = 0; i < 2; i++)
        {
            using var again = member.With("--initial-cluster-state", state);
            AssertRefusal(
                await EndAsync(again),
                folder.Combine("wal"),
                "the log is missing",
                folder.Combine("data"),
                "kvctl member recover",
                "restore a backup"
            );
        }
    }

    [Fact]
    public async Task JoiningWithoutHavingBeenAdded_IsRefused()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        member.Start();
        await member.UntilReadyAsync();
        using var alone = ServerProcess.OneMember(Checkout.Server, folder.Combine("joiner"));
        var cluster = string.Create(
            CultureInfo.InvariantCulture,
            $"single=http://127.0.0.1:{member.PeerPort},joiner=http://127.0.0.1:{alone.PeerPort}"
        );
        using var joiner = alone.With(
            "--name",
            "joiner",
            "--initial-cluster",
            cluster,
            "--initial-cluster-state",
            "existing"
        );
        AssertRefusal(await EndAsync(joiner), "member count is unequal");
        member.Process.HasExited.Should().BeFalse();
    }

    private static async Task<ChildProcess> EndAsync(ServerProcess member)
    {
        member.Start();
        await member.Process.WaitForExitAsync(Timeouts.Usual);
        return member.Process;
    }

    private static void AssertRefusal(ChildProcess process, params ReadOnlySpan<string> words)
    {
        process.ExitCode.Should().Be(1, $"exit code {process.ExitCode}:\n{process.Errors}");
        process.Errors.Should().NotContain("   at ");
        // The last log record must say why the start was refused. The member never began to run, so no shutdown lines
        // may follow.
        using var record = JsonDocument.Parse(process.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries)[^1]);
        record.RootElement.GetProperty("level").GetString().Should().Be("fatal");
        process.Errors.Should().NotContain("closed the member");
        var line = record.RootElement.GetProperty("error").GetString();
        foreach (var word in words)
            line.Should().Contain(word);
    }

    private static async Task MakeCertificatesAsync(string folder)
    {
        await TestCertificates.MakeAsync(folder, "ca");
        foreach (var name in new[] { "m1", "m2" })
            await TestCertificates.MakeAsync(folder, "member", name, "127.0.0.1");
    }
}
