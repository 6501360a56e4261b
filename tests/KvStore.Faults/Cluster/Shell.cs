using KvStore.Testing;

namespace KvStore.Faults;

internal static class Shell
{
    /// <summary>Runs commands that must succeed.</summary>
    public static async Task RunAsync(string commands)
    {
        var result = await ChildProcess.RunAsync(
            "sh",
            ["-ec", $"PATH=$PATH:/usr/sbin\n{commands}"],
            limit: Timeouts.Longest
        );
        if (result.ExitCode != 0)
            throw new InvalidOperationException($"{commands}\n{result}");
    }

    /// <summary>Starts a program on a machine, and appends all that it prints to a file.</summary>
    public static ChildProcess Start(int machine, string log, IEnumerable<string> command) =>
        ChildProcess.Start(
            "sh",
            ["-c", "exec \"$@\" >>\"$0\" 2>&1", log, "nsenter", $"--net=/run/netns/{machine}", .. command]
        );
}
