using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Like etcdctl, kvctl dies from the signal itself, instead of exiting with code 128 + N. The waiting shell can tell
/// the difference.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class SignalTests(OneMember member)
{
    private const string Interrupt = "\u0003";

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The test reads bash's job status line, which would say "Exit 130" if kvctl had merely exited with that code.
    /// </summary>
    [Theory]
    [InlineData(ChildProcess.SignalInterrupt, "Interrupt")]
    [InlineData(ChildProcess.SignalTerminate, "Terminated")]
    public async Task Signal_IsWhatEndsTheProgram(int signal, string end)
    {
        using var shell = ChildProcess.Start("bash", ["-c", $"set -m; {await WatchAsync()} & echo $!; wait"]);
        await shell.UntilPrintedAsync("PUT\n");
        ChildProcess.Signal(int.Parse(Regex.Match(shell.Output, "^[0-9]+$", RegexOptions.Multiline).Value), signal);
        await shell.WaitForExitAsync(_limit);
        shell.Errors.Should().StartWith($"[1]+  {end} ");
    }

    /// <summary>Go programs handle SIGTERM even if their parent ignores it.</summary>
    [Theory]
    [InlineData("--default-signal")]
    [InlineData("--ignore-signal=TERM")]
    public async Task Terminate_WhileReadingInput_EndsTheProgram(string inherited)
    {
        using var reader = ChildProcess.Start(
            "env",
            [inherited, Checkout.Ctl, "--endpoints", member.Endpoint, "txn", "-i"]
        );
        await reader.UntilPrintedAsync("compares:");
        reader.Signal(ChildProcess.SignalTerminate);
        await reader.WaitForExitAsync(_limit);
        reader.ExitCode.Should().Be(143);
    }

    [Fact]
    public async Task EndOfTheReader_IsWhatEndsTheProgram()
    {
        var shell = await ChildProcess.RunAsync(
            "bash",
            ["-c", $"set -m; {await WatchAsync()} > >(head -1) & wait"],
            limit: _limit
        );
        shell.Errors.Should().StartWith("[1]+  Broken pipe ");
    }

    /// <summary>
    /// A shell continues its loop if the program handled SIGINT instead of dying from it. `cat` dies from the same
    /// SIGINT, and kvctl must not mistake the broken pipe for the cause.
    /// </summary>
    [Theory]
    [InlineData("")]
    [InlineData(" | cat")]
    public async Task InterruptOnATerminal_EndsTheLoopOfTheShell(string reader)
    {
        var loop = $"for i in 1 2; do {await WatchAsync()}{reader}; echo goes on; break; done";
        using var terminal = ChildProcess.Start(
            "script",
            ["-qefc", $"exec env --default-signal=INT bash -c '{loop}'", "/dev/null"]
        );
        await terminal.UntilPrintedAsync("PUT\n");
        await terminal.Input.WriteAsync(Interrupt);
        await terminal.Input.FlushAsync();
        await terminal.WaitForExitAsync(_limit);
        terminal.Output.Should().NotContain("goes on");
        terminal.ExitCode.Should().Be(130);
    }

    /// <summary>
    /// Returns the command line of a watch that prints an event at once. It resets SIGINT, because programs in the
    /// background of a script ignore interrupts.
    /// </summary>
    private async Task<string> WatchAsync()
    {
        (await new CtlRun().RunAsync("--endpoints", member.Endpoint, "--command-timeout=1m", "put", "signals", "1"))
            .Should()
            .Be(0);
        return $"env --default-signal=INT {Checkout.Ctl} --endpoints {member.Endpoint} watch signals --rev 1";
    }
}
