using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Runs long commands on a pseudo-terminal (util-linux `script`), and types into it as a user would.</summary>
[Trait("Tier", "e2e")]
public sealed class TerminalTests(OneMember member) : IClassFixture<OneMember>
{
    /// <summary>Ctrl+C, which the terminal turns into SIGINT.</summary>
    private const char Interrupt = '\u0003';

    /// <summary>
    /// Matches the erase-line sequence before each progress update. The carriage return before it is left out, because
    /// the test's reader treats that as a line end.
    /// </summary>
    private const string Wiped = "\u001b\\[K";

    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Runs a light load for two seconds, once on a pseudo-terminal and once with its output in pipes.
    /// </summary>
    [Fact]
    public async Task Progress_IsShownOnATerminal_AndNowhereElse()
    {
        string[] words =
        [
            "--endpoints",
            member.Endpoint,
            "--dial-timeout=1m",
            "--command-timeout=1m",
            "bench",
            "put",
            "--duration",
            "2s",
            "--warm-up",
            "0s",
            "--rate",
            "50",
        ];
        using var terminal = Start(words);
        await terminal.WaitForExitAsync(_limit);
        terminal.ExitCode.Should().Be(0);
        terminal.Output.Should().MatchRegex($"{Wiped}[0-9,]+ done, [0-9,]+/s");
        var pipes = await ChildProcess.RunAsync(Checkout.Ctl, words);
        (pipes.ExitCode, pipes.Errors).Should().Be((0, ""));
        pipes.Output.Should().NotContain("\u001b");
    }

    /// <summary>The member stays frozen until the first progress update appears.</summary>
    [Fact]
    public async Task SnapshotSave_OfAMemberThatIsSlow_ShowsThatItWaits()
    {
        using var folder = new TestFolder();
        member.Server.Process.Signal(ChildProcess.SignalStop);
        try
        {
            using var terminal = Start(
                "--endpoints",
                member.Endpoint,
                "--dial-timeout=1m",
                "snapshot",
                "save",
                folder.Combine("saved.db")
            );
            await UntilShownAsync(terminal, $"{Wiped}waiting for the member");
            member.Server.Process.Signal(ChildProcess.SignalContinue);
            await terminal.WaitForExitAsync(_limit);
            terminal.ExitCode.Should().Be(0);
            terminal.Output.Should().Contain("Snapshot saved at " + folder.Combine("saved.db"));
        }
        finally
        {
            member.Server.Process.Signal(ChildProcess.SignalContinue);
        }
    }

    [Fact]
    public async Task CheckPerf_ShowsHowMuchIsPut_AndCleansUpAtAnInterrupt()
    {
        using var terminal = Start("--endpoints", member.Endpoint, "--command-timeout=1m", "check", "perf");
        await UntilShownAsync(terminal, $"{Wiped}[0-9]+ / 9000 \\[=*> +\\] [0-9]+ %");
        await InterruptAsync(terminal);
        terminal.ExitCode.Should().Be(130);
        (
            await Kvctl.Plain.RunAsync(
                "--endpoints",
                member.Endpoint,
                "--command-timeout=1m",
                "get",
                "--prefix",
                "/etcdctl-check-perf/"
            )
        )
            .Output.Should()
            .Be("");
    }

    [Fact]
    public async Task MakeMirror_ShowsHowFarItIs()
    {
        string[] at = ["--endpoints", member.Endpoint, "--command-timeout=1m"];
        (await Kvctl.Plain.RunAsync([.. at, "put", "here/k", "v"])).ExitCode.Should().Be(0);
        using var terminal = Start([
            .. at,
            "make-mirror",
            member.Endpoint,
            "--prefix",
            "here/",
            "--dest-prefix",
            "there/",
            "--dest-insecure-transport",
        ]);
        await UntilShownAsync(terminal, $"{Wiped}1 mirrored, source at revision [0-9]+");
        await InterruptAsync(terminal);
        terminal.ExitCode.Should().Be(130);
        (await Kvctl.Plain.RunAsync([.. at, "get", "there/k"])).Output.Should().Be("there/k\nv\n");
    }

    /// <summary>
    /// The snapshot is a FIFO, so opening it blocks. The test opens the other end once the first progress update
    /// appears.
    /// </summary>
    [Fact]
    public async Task SnapshotRestore_ThatTakesLong_ShowsItsProgress()
    {
        using var folder = new TestFolder();
        var pipe = folder.Combine("saved.db");
        var made = folder.Combine("restored");
        (await ChildProcess.RunAsync("mkfifo", [pipe])).ExitCode.Should().Be(0);
        using var terminal = Start("snapshot", "restore", pipe, "--data-dir", made);
        await UntilShownAsync(terminal, $"{Wiped}opening the snapshot");
        // Opens and closes the FIFO, only to unblock kvctl. A write could fail with a broken pipe, because kvctl may
        // have exited by then. FileShare.ReadWrite keeps kvctl from finding the file locked.
        await using (File.Open(pipe, FileMode.Open, FileAccess.Write, FileShare.ReadWrite)) { }

        await terminal.WaitForExitAsync(_limit);
        terminal.ExitCode.Should().Be(1);
        terminal.Output.Should().Contain($"Error: read {pipe}: not a regular file");
        Directory.Exists(made).Should().BeFalse();
    }

    /// <summary>
    /// By default, the library that suggests similar commands would write in red and switch the keypad mode.
    /// </summary>
    [Fact]
    public async Task UnknownCommand_IsToldAsPlainText()
    {
        using var terminal = Start("gte");
        await terminal.WaitForExitAsync(_limit);
        terminal.Output.Should().Contain("Did you mean get?\n");
        terminal.Output.Should().NotContain("\u001b");
    }

    /// <summary>
    /// Starts kvctl on a pseudo-terminal. SIGINT is reset to its default, because a test run in the background of a
    /// script inherits it as ignored.
    /// </summary>
    private static ChildProcess Start(params string[] words) =>
        ChildProcess.Start(
            "script",
            ["-qefc", $"exec env --default-signal=INT {Checkout.Ctl} {string.Join(' ', words)}", "/dev/null"]
        );

    private static async Task InterruptAsync(ChildProcess terminal)
    {
        await terminal.Input.WriteAsync(Interrupt);
        await terminal.Input.FlushAsync();
        await terminal.WaitForExitAsync(_limit);
    }

    private static async Task UntilShownAsync(ChildProcess terminal, string pattern)
    {
        await Until.TrueAsync(IsShown, _limit, interval: TimeSpan.FromMilliseconds(20));

        bool IsShown()
        {
            if (Regex.IsMatch(terminal.Output, pattern))
                return true;
            terminal.HasExited.Should().BeFalse(terminal.Output + terminal.Errors);
            return false;
        }
    }
}
