using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>Runs programs on the machine that the tests run on.</summary>
internal static class Host
{
    /// <summary>
    /// The timeout is long because one command may install and start several members, while other tests do the same.
    /// </summary>
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(10);

    public static Task<ProcessResult> AttemptAsync(string program, params IEnumerable<string> arguments) =>
        ChildProcess.RunAsync(program, arguments, limit: _limit);

    /// <summary>Runs a program that must succeed, and returns its standard output.</summary>
    public static async Task<string> RunAsync(string program, params IEnumerable<string> arguments) =>
        (await AttemptAsync(program, arguments)).OutputOfSuccess($"{program} {string.Join(' ', arguments)}");

    public static string OutputOfSuccess(this ProcessResult result, string command)
    {
        if (result.ExitCode != 0)
            Assert.Fail(
                $"exit code {result.ExitCode} of:\n{command}\n--- output\n{result.Output}\n--- errors\n{result.Errors}"
            );
        return result.Output;
    }
}
