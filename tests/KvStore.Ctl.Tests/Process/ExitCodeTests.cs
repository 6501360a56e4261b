using System.Net;
using System.Net.Sockets;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Runs kvctl as a process, and checks that its exit codes are those of etcdctl.</summary>
[Trait("Tier", "e2e")]
public sealed class ExitCodeTests(OneMember member) : IClassFixture<OneMember>
{
    [Theory]
    [InlineData(0, "", "put", "a", "b")]
    [InlineData(1, "Error: etcdserver: key is not provided\n", "put", "", "b")]
    [InlineData(1, "Error: etcdserver: requested lease not found\n", "put", "--lease=123", "a", "b")]
    [InlineData(3, "Error: EOF\n", "txn")]
    [InlineData(4, "Error: unsupported output format\n", "get", "a", "-w", "xml")]
    [InlineData(4, "Error: bad sort order UP\n", "get", "a", "--order", "UP")]
    [InlineData(128, "Error: get command needs one argument as key and an optional argument as range_end\n", "get")]
    [InlineData(
        128,
        "Error: bad lease ID (strconv.ParseInt: parsing \"zz\": invalid syntax), expecting ID in Hex\n",
        "put",
        "--lease=zz",
        "a",
        "b"
    )]
    public async Task Code_IsEtcdctls(int code, string errors, params string[] words)
    {
        var result = await Kvctl.Plain.RunAsync([
            "--endpoints",
            member.Endpoint,
            "--dial-timeout=1m",
            "--command-timeout=1m",
            .. words,
        ]);
        (result.ExitCode, result.Errors).Should().Be((code, errors));
    }

    /// <summary>
    /// Exit code 2 means a bad connection. etcdctl also uses it for failed lease commands and failed logins.
    /// </summary>
    [Fact]
    public async Task NobodyToConnectTo_EndsWithBadConnection()
    {
        var nowhere = await Kvctl.Plain.RunAsync("--endpoints", "", "get", "a");
        nowhere.Should().Be(new ProcessResult(2, "", "Error: etcdclient: no available endpoints\n"));
        var nobody = await Kvctl.Plain.RunAsync(
            "--endpoints",
            $"127.0.0.1:{FreePorts.Take(1)[0]}",
            "--command-timeout",
            "200ms",
            "lease",
            "list"
        );
        nobody.ExitCode.Should().Be(2);
        nobody.Errors.Should().Be("Error: context deadline exceeded\n");
    }

    /// <summary>The port is bound, so that no other test takes it, but nothing listens on it.</summary>
    [Theory]
    [InlineData("get a", 1)]
    [InlineData("put a b", 1)]
    [InlineData("member list", 1)]
    [InlineData("lease list", 2)]
    [InlineData("lease timetolive 7", 2)]
    public async Task NoConnection_EndsWithTheCodeOfTheManual(string line, int code)
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        string[] flags = [$"--endpoints={closed.LocalEndPoint}", "--command-timeout=100ms"];

        (await new CtlRun().RunAsync([.. flags, .. line.Split(' ')])).Should().Be(code);
    }

    /// <summary>Exit code 6 tells a script that the saved output is incomplete.</summary>
    [Fact]
    public async Task OutputOnAFullDisk_EndsWithIo()
    {
        var result = await ChildProcess.RunAsync("bash", ["-c", $"'{Checkout.Ctl}' version > /dev/full"]);
        (result.ExitCode, result.Errors).Should().Be((6, "Error: standard output: No space left on device\n"));
    }

    /// <summary>The first error is reported, even if the usage text cannot be written.</summary>
    [Fact]
    public async Task WrongFlag_AndOutputOnAFullDisk_EndsWithTheWrongFlag()
    {
        var result = await ChildProcess.RunAsync("bash", ["-c", $"'{Checkout.Ctl}' --wrong > /dev/full"]);
        (result.ExitCode, result.Errors)
            .Should()
            .Be((1, "Error: unknown flag: --wrong\n\nError: unknown flag: --wrong\n"));
    }

    /// <summary>
    /// Exit code 5 means that the server cancelled the watch. An interactive watch prints the reason and reads its next
    /// line. The comparisons with etcdctl cannot cover this, because etcdctl may reach the end of its input before it
    /// prints the reason.
    /// </summary>
    [Fact]
    public async Task WatchOfCompactedHistory_EndsWithInterrupted_UnlessInteractive()
    {
        (await RunAsync("put", "w", "1")).Should().Be(0);
        (await RunAsync("put", "w", "2")).Should().Be(0);
        (await RunAsync("compaction", "3")).Should().Be(0);
        var result = await Kvctl.Plain.RunAsync([.. CtlWords.At(member.Endpoint), "watch", "w", "--rev", "1"]);
        result.ExitCode.Should().Be(5);
        result.Errors.Should().EndWith("Error: watch is canceled by the server\n");

        using var child = Kvctl.Plain.Start([.. CtlWords.At(member.Endpoint), "watch", "-i"]);
        await child.Input.WriteLineAsync("watch w --rev 1");
        SpinWait
            .SpinUntil(
                () => child.Errors == "watch was canceled (etcdserver: mvcc: required revision has been compacted)\n",
                Timeouts.Shorter
            )
            .Should()
            .BeTrue(child.Errors);
        await child.Input.WriteLineAsync("watch w --rev 3");
        SpinWait
            .SpinUntil(() => child.Output.EndsWith("PUT\nw\n2\n", StringComparison.Ordinal), Timeouts.Shorter)
            .Should()
            .BeTrue(child.Output);
        child.Signal(ChildProcess.SignalTerminate);
        await child.WaitForExitAsync(Timeouts.Shorter);
    }

    /// <summary>Like a plain watch, an interactive watch exits with code 1 when its child program fails.</summary>
    [Fact]
    public async Task ProgramOfAnInteractiveWatch_Fails_EndsWithError()
    {
        using var child = Kvctl.Plain.Start([.. CtlWords.At(member.Endpoint), "watch", "-i"]);
        await child.Input.WriteLineAsync("watch wi -- false");
        var exit = child.WaitForExitAsync(Timeouts.Shorter);
        while (!exit.IsCompleted)
            (await RunAsync("put", "wi", "1")).Should().Be(0);
        await exit;
        child.ExitCode.Should().Be(1);
        child.Errors.Should().Contain("false");
    }

    /// <summary>An unwritable report file must give exit code 6 before the load runs, not after it.</summary>
    [Fact]
    public async Task ReportThatCannotBeWritten_EndsWithIo()
    {
        var result = await Kvctl.Plain.RunAsync([
            .. CtlWords.At(member.Endpoint),
            "bench",
            "put",
            "--total",
            "1",
            "--report",
            "/no/such/folder/page.html",
        ]);
        (result.ExitCode, result.Output).Should().Be((6, ""));
        result.Errors.Should().StartWith("Error: Could not find a part of the path");
    }

    private async Task<int> RunAsync(params string[] words) => await new CtlRun().RunAtAsync(member.Endpoint, words);
}
