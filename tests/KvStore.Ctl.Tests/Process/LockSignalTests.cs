using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests that `kvctl lock` and `kvctl elect` release their lock or leadership when a signal ends them in the background
/// of a script. The exit codes are those of etcdctl 3.5.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LockSignalTests(OneMember member)
{
    private const int HangUp = 1;

    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(1);

    private readonly string _name = Guid.NewGuid().ToString("N");

    [Theory]
    [InlineData("lock", "--ttl=600", ChildProcess.SignalInterrupt, 0)]
    [InlineData("lock", "--ttl=600", ChildProcess.SignalTerminate, 0)]
    [InlineData("lock", "--ttl=600", HangUp, 129)]
    [InlineData("elect", "me", ChildProcess.SignalInterrupt, 0)]
    [InlineData("elect", "me", ChildProcess.SignalTerminate, 0)]
    [InlineData("elect", "me", HangUp, 129)]
    public async Task Signal_Releases(string command, string argument, int signal, int code)
    {
        using var holder = StartInBackground(member.Endpoint, command, _name, argument);
        await holder.UntilPrintedAsync(_name + "/");
        holder.Signal(signal);
        await holder.WaitForExitAsync(_limit);
        (holder.ExitCode, holder.Errors, await IsHeldAsync()).Should().Be((code, "", false));
    }

    /// <summary>
    /// The child program prints a line at SIGTERM, and then waits for a file. kvctl must survive a second SIGTERM,
    /// which `timeout` sends, and one SIGINT.
    /// </summary>
    [Fact]
    public async Task Terminate_ReachesTheProgram_AndTheLockIsHeldUntilItHasEnded()
    {
        using var folder = new TestFolder();
        var program =
            $"trap 'echo stopping' TERM; echo running; until [ -e '{folder.Combine("done")}' ]; do sleep 0.05; done; exit 7";
        using var holder = StartInBackground(member.Endpoint, "lock", _name, "--ttl=600", "--", "sh", "-c", program);
        await holder.UntilPrintedAsync("running");
        holder.Signal(ChildProcess.SignalTerminate);
        await holder.UntilPrintedAsync("stopping");
        holder.Signal(ChildProcess.SignalTerminate);
        holder.Signal(ChildProcess.SignalInterrupt);
        (await IsHeldAsync()).Should().BeTrue();
        await File.WriteAllTextAsync(folder.Combine("done"), "");
        await holder.WaitForExitAsync(_limit);
        (holder.ExitCode, await IsHeldAsync()).Should().Be((7, false));
    }

    /// <summary>
    /// The child program of `kvctl lock` sends signals to kvctl, and then prints its own mask of ignored signals.
    /// Signals above 31 do not count, because they belong to the C library.
    /// </summary>
    [Fact]
    public async Task SignalsThatGoIgnores_DoNotEndTheHolder_AndItsProgramDoesNotIgnoreThem()
    {
        const string Program =
            "for signal in USR1 USR2 ALRM; do kill -$signal $PPID; done; grep SigIgn /proc/$$/status";
        var result = await ChildProcess.RunAsync(
            "env",
            [
                "--default-signal",
                Checkout.Ctl,
                "--endpoints",
                member.Endpoint,
                "--command-timeout=1m",
                "lock",
                _name,
                "--ttl=600",
                "--",
                "sh",
                "-c",
                Program,
            ]
        );
        (result.ExitCode, result.Errors).Should().Be((0, ""));
        (Convert.ToUInt64(result.Output["SigIgn:".Length..].Trim(), 16) & int.MaxValue).Should().Be(0);
    }

    [Theory]
    [InlineData("TERM")]
    [InlineData("KILL")]
    public async Task Program_EndedByASignal_IsReportedAsByEtcdctl(string signal)
    {
        Task<ProcessResult> RunAsync(string tool) =>
            ChildProcess.RunAsync(
                tool,
                ["--endpoints", member.Endpoint, "lock", _name, "--ttl=600", "--", "sh", "-c", $"kill -{signal} $$"]
            );
        var ours = await RunAsync(Checkout.Ctl);
        ours.ExitCode.Should().Be(255);
        ours.Should().Be(await RunAsync(Checkout.Etcdctl));
    }

    [Fact]
    public async Task Terminate_WhenTheClusterDoesNotAnswer_StillEndsTheProgram()
    {
        await using var own = new OneMember();
        await own.InitializeAsync();
        using var holder = StartInBackground(own.Endpoint, "lock", _name, "--ttl=600", "--command-timeout=100ms");
        await holder.UntilPrintedAsync(_name + "/");
        await own.Server.KillAsync();
        holder.Signal(ChildProcess.SignalTerminate);
        await holder.WaitForExitAsync(_limit);
        // The exit code is 143 (SIGTERM) instead of 1 if kvctl sent its last call before it noticed that the connection
        // was closed.
        holder.ExitCode.Should().BeOneOf(1, 143);
    }

    /// <summary>
    /// Starts kvctl with the signal dispositions that a shell gives to `command &amp;`, whatever the test run has
    /// inherited.
    /// </summary>
    private static ChildProcess StartInBackground(string endpoint, params string[] words) =>
        ChildProcess.Start(
            "env",
            [
                "--default-signal",
                "--ignore-signal=INT,QUIT",
                Checkout.Ctl,
                "--endpoints",
                endpoint,
                "--command-timeout=1m",
                .. words,
            ]
        );

    private async Task<bool> IsHeldAsync()
    {
        var run = new CtlRun();
        (await run.RunAsync("--endpoints", member.Endpoint, "--command-timeout=1m", "get", "--prefix", _name))
            .Should()
            .Be(0);
        return run.Output.Length > 0;
    }
}
