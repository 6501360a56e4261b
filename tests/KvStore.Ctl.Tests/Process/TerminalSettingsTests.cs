using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// kvctl must leave the terminal's settings unchanged. Each test runs a script on a pseudo-terminal, and compares `stty
/// -g` before and after.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class TerminalSettingsTests(OneMember member)
{
    [Theory]
    [InlineData("INT", 130)]
    [InlineData("TERM", 143)]
    [InlineData("QUIT", 131)]
    [InlineData("HUP", 129)]
    public async Task Signal_AtThePasswordPrompt_SwitchesTheEchoOnAgain(string signal, int code) => (
            await RunAsync(
                $"""
                before=$(stty -g)
                $kvctl user add nobody </dev/tty &
                while [ "$(stty -g)" = "$before" ]; do sleep 0.02; done
                kill -{signal} $!
                """
            )
        ).Should().Contain($"unchanged after {code}");

    /// <summary>
    /// `stty` stands in for an editor that starts after kvctl and changes the terminal. kvctl then gets SIGCONT, as
    /// from a shell's `bg` or `kill`, and must not undo that change.
    /// </summary>
    [Fact]
    public async Task LockInTheBackground_ContinuedAndEnded_KeepsTheSettingsOfOtherPrograms() => (
            await RunAsync(
                """
                $kvctl lock terminal-settings --ttl=600 </dev/tty >held &
                until [ -s held ]; do sleep 0.02; done
                stty -echo -icanon
                before=$(stty -g)
                kill -CONT $!
                kill -TERM $!
                """
            )
        ).Should().Contain("unchanged after 0");

    private async Task<string> RunAsync(string steps)
    {
        using var folder = new TestFolder();
        await File.WriteAllTextAsync(
            folder.Combine("steps"),
            $"""
            ulimit -c 0
            kvctl="env --default-signal {Checkout.Ctl} --endpoints {member.Endpoint} --command-timeout 1m"
            {steps}
            wait $!
            code=$?
            [ "$(stty -g)" = "$before" ] && echo "unchanged after $code"
            """
        );
        using var terminal = ChildProcess.Start("script", ["-qefc", "bash steps", "/dev/null"], folder: folder.Path);
        await terminal.WaitForExitAsync(TimeSpan.FromMinutes(1));
        return terminal.Output;
    }
}
