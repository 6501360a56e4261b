using System.Globalization;
using KvStore.Testing;

namespace KvStore.Faults.Tests;

/// <summary>
/// Runs real members and clients under real faults (docs/internals/testing/faults.md). The run takes half a minute and
/// has no power cuts, unless KVSTORE_FAULT_MINUTES is set.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class RealFaultTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Clients_UnderFaults_RecordNoContradiction()
    {
        var seed = RunOptions.Variable("KVSTORE_SEED") ?? $"{Random.Shared.Next(1_000_000_000)}";
        var folder = Path.Combine(Checkout.Root, ".cache/faults", $"{seed}-{Environment.ProcessId}");
        var options = RunOptions.FromVariables(folder, ulong.Parse(seed, CultureInfo.InvariantCulture));
        using var room = new FaultRoom(options.HasImages);
        await room.OpenAsync();
        Directory.CreateDirectory(folder);
        output.WriteLine($"KVSTORE_SEED={seed}, with {options.Server}; the history and the logs are in {folder}");

        var program = Path.Combine(AppContext.BaseDirectory, "kvstore-faults");
        var run = room.Start(
            Network.Clients,
            "unshare",
            ["--pid", "--fork", "--kill-child", "--mount-proc", program, "run", folder, seed],
            // The path must be absolute, because the run has another working directory.
            new Dictionary<string, string> { ["KVSTORE_FAULT_SERVER"] = Path.GetFullPath(options.Server) }
        ).Process;
        await ShowOutputAsync(run);

        Assert.True(
            run.ExitCode == 0,
            $"The history and the logs are kept in {folder}\n{Findings(run.Output)}{run.Errors}"
        );
        Directory.Delete(folder, recursive: true);
    }

    private static string Findings(string printed) =>
        string.Join(
            '\n',
            printed.Split('\n').SkipWhile(static line => line.Split(':')[0] is not ("FAILURE" or "CONTRADICTION"))
        );

    /// <summary>
    /// Forwards the program's output until it exits. No timeout is needed here, because the program has its own.
    /// </summary>
    private async Task ShowOutputAsync(ChildProcess run)
    {
        var ending = run.WaitForExitAsync(Timeout.InfiniteTimeSpan);
        using var poll = new PeriodicTimer(TimeSpan.FromSeconds(1));
        var shown = 0;
        for (var hasEnded = false; !hasEnded && await poll.WaitForNextTickAsync(); )
        {
            hasEnded = ending.IsCompleted;
            var printed = run.Output;
            if (printed.Length > shown)
                output.WriteLine(printed[shown..^1]);
            shown = printed.Length;
        }
    }
}
