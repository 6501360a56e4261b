using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Runs scripts of valid and invalid command lines with etcdctl and kvctl, against etcd and KvStore, in every output
/// format. All four pairs must give the same exit codes, standard output and standard error.
/// </summary>
/// <remarks>The comparison ignores help texts, the Go client's log, times, sizes and lease IDs.</remarks>
[Trait("Tier", "e2e")]
public sealed class CtlComparisonTests
{
    /// <summary>
    /// The fewest command lines that the test must compare. Without this minimum, an empty or truncated script of
    /// commands would pass (C18 in testing/failures.md).
    /// </summary>
    private const int StepsMin = 350;

    [Fact]
    public async Task Script_ByBothToolsAgainstBothServers_PrintsTheSame()
    {
        var known = KnownDifference.ReadAll("differences.txt");
        var ours = await CompareAsync("script", known);
        ours.Count.Should().BeGreaterThanOrEqualTo(StepsMin, $"{ours.Count} steps");
        known.Where(difference => difference.Uses == 0).Select(difference => difference.Reason).Should().BeEmpty();
        CtlComparison.Hold(
            ours,
            "witnessed-commands.txt",
            $"{nameof(CtlComparisonTests)}.{nameof(Script_ByBothToolsAgainstBothServers_PrintsTheSame)}"
        );
    }

    [Fact]
    public async Task ScriptOfAlarms_ByBothToolsAgainstBothServers_PrintsTheSame()
    {
        var ours = await CompareAsync(
            "alarms",
            KnownDifference.ReadAll("differences.txt"),
            "--quota-backend-bytes",
            "1"
        );
        ours.Should()
            .Contain(step =>
                step.Title == "alarm list" && step.Result.Contains("alarm:NOSPACE", StringComparison.Ordinal)
            );
    }

    /// <summary>Enables authentication and disables it again, comparing each user's permissions and output.</summary>
    [Fact]
    public async Task ScriptOfUsers_ByBothToolsAgainstBothServers_PrintsTheSame()
    {
        // The answer to a command depends on the user, so etcdctl runs every line.
        var ours = await CtlComparison.RunAsync(
            "users",
            KnownDifference.ReadAll("differences.txt"),
            (lines, tool, server, folder) => RunAsync(lines, tool, server, folder, []),
            etcdctlStart: ToolStart.Always
        );
        ours.Should()
            .Contain(step => step.Result.Contains("Error: etcdserver: permission denied", StringComparison.Ordinal));
    }

    private static Task<IReadOnlyList<ScriptStep>> CompareAsync(
        string script,
        IReadOnlyList<KnownDifference> known,
        params string[] flags
    ) =>
        CtlComparison.RunAsync(script, known, (lines, tool, server, folder) =>
            RunAsync(lines, tool, server, folder, flags)
        );

    private static async Task<IReadOnlyList<ScriptStep>> RunAsync(
        IReadOnlyList<ScriptLine> script,
        ScriptTool tool,
        string program,
        string folder,
        string[] flags
    )
    {
        using var server = await ScriptServer.StartAsync(program, folder, flags);
        return await new ScriptRun(tool, server.Endpoint, folder).RunAsync(script);
    }

    [Fact]
    public async Task Variables_OfEtcdctl_AreReadAndOursWin()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"));
        server.Start();
        await server.UntilReadyAsync();
        var variables = new Dictionary<string, string>
        {
            ["ETCDCTL_ENDPOINTS"] = server.Endpoint,
            ["ETCDCTL_WRITE_OUT"] = "json",
            ["ETCDCTL_COMMAND_TIMEOUT"] = "50s",
        };
        var json = await ChildProcess.RunAsync(Checkout.Ctl, ["get", "nothing"], environment: variables);
        json.Output.Should().StartWith("{\"header\":{");
        variables["KVCTL_WRITE_OUT"] = "fields";
        var fields = await ChildProcess.RunAsync(Checkout.Ctl, ["get", "nothing"], environment: variables);
        fields.Output.Should().StartWith("\"ClusterID\" : ");
        var flag = await ChildProcess.RunAsync(
            Checkout.Ctl,
            ["get", "nothing", "-w", "simple"],
            environment: variables
        );
        (flag.ExitCode, flag.Output).Should().Be((0, ""));
    }

    [Fact]
    public async Task Put_NobodyListens_WaitsForTheTimeoutAndSaysSo()
    {
        var port = FreePorts.Take(1)[0];
        // The timeout is long enough that, even on a busy machine, one attempt to connect is refused first.
        var result = await Kvctl.Plain.RunAsync(
            "--endpoints",
            $"127.0.0.1:{port}",
            "--command-timeout",
            "3s",
            "put",
            "a",
            "b"
        );
        (result.ExitCode, result.Output).Should().Be((1, ""));
        // "Deadline exceeded" does not name the cause, so kvctl logs the cause first, as etcd's client does.
        var lines = result.Errors.Split('\n');
        lines[1..].Should().Equal("Error: context deadline exceeded", "");
        lines[0].Should().Contain($"dial tcp 127.0.0.1:{port}: connect: connection refused");
    }

    [Fact]
    public async Task Get_FirstEndpointIsDead_IsAnsweredByTheSecond()
    {
        using var folder = new TestFolder();
        using var server = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"));
        server.Start();
        await server.UntilReadyAsync();
        var endpoints = $"127.0.0.1:{FreePorts.Take(1)[0]},{server.Endpoint}";
        (await Kvctl.Plain.RunAsync([.. CtlWords.At(endpoints), "put", "a", "b"]))
            .Should()
            .Be(new ProcessResult(0, "OK\n", ""));
        (await Kvctl.Plain.RunAsync([.. CtlWords.At(endpoints), "get", "a"]))
            .Should()
            .Be(new ProcessResult(0, "a\nb\n", ""));
    }
}
