using System.Globalization;
using System.Text;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Tests that scripts for etcdutl work with kvctl under that name, and that kvctl treats KvStore's data directories as
/// etcdutl treats etcd's.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class OfflineComparisonTests
{
    /// <summary>
    /// The fewest command lines that the test must compare. Without this minimum, an empty or truncated script of
    /// commands would pass (C18 in testing/failures.md).
    /// </summary>
    private const int LinesMin = 40;

    private static string Etcdutl => Path.Combine(Path.GetDirectoryName(Checkout.Etcdctl)!, "etcdutl");

    [Fact]
    public async Task Script_ByEtcdutlAndByKvctl_PrintsTheSame()
    {
        var script = ScriptLine.ReadAll("offline.txt");
        script.Count.Should().BeGreaterThanOrEqualTo(LinesMin, $"{script.Count} lines");
        using var folder = new TestFolder();
        await SaveAsync(Checkout.Etcd, folder.Combine("good.db"), folder.Combine("etcd"));
        await SaveAsync(Checkout.Server, folder.Combine("ours.db"), folder.Combine("server"));
        var runs = await Task.WhenAll(
            RunAsync(script, Etcdutl, folder, "theirs"),
            RunAsync(script, Checkout.Ctl, folder, "ours")
        );

        var known = KnownDifference.ReadAll("offline-differences.txt");
        var differences = ScriptStep.Differences(runs[0], runs[1], known, "kvctl", isOurServer: false).ToList();
        differences.Count.Should().Be(0, string.Join("\n\n", differences));
        known.Where(difference => difference.Uses == 0).Select(difference => difference.Reason).Should().BeEmpty();
    }

    /// <summary>
    /// Offline commands refuse the directory of a running member, and leave it unharmed. For a stopped member, they
    /// print the hash that the member reported, also after defrag has shrunk the data. The member then restarts on the
    /// directory (C10, D12 in testing/failures.md).
    /// </summary>
    [Fact]
    public async Task DataDirectory_OfAMember_IsReadAndRewrittenOnlyWhileItIsStopped()
    {
        using var folder = new TestFolder();
        var data = folder.Combine("data");
        using var server = ServerProcess.OneMember(Checkout.Server, data);
        server.Start();
        await server.UntilReadyAsync();
        var large = new string('x', 200_000);
        for (var i = 0; i < 20; i++)
            (await AskAsync(server, large, "put", "large")).Output.Should().Be("OK\n");
        (await AskAsync(server, "", "put", "kept", "value")).Output.Should().Be("OK\n");
        (await AskAsync(server, "", "compaction", "22", "--physical")).Output.Should().Be("compacted revision 22\n");
        var hash = (await AskAsync(server, "", "endpoint", "hashkv")).Output.TrimEnd().Split(", ");

        string[][] commands =
        [
            ["defrag", "--data-dir", data],
            ["hashkv", "--data-dir", data],
            ["migrate", "--data-dir", data, "--target-version", "3.7"],
        ];
        foreach (var command in commands)
        {
            var refused = await Kvctl.Plain.RunAsync([.. command, "--timeout", "50ms"]);
            (refused.ExitCode, refused.Output).Should().Be((1, ""));
            refused.Errors.Should().Contain($"another process holds the lock {data}/member/wal/");
        }

        await server.TerminateAsync();
        var expected = new ProcessResult(0, string.Create(CultureInfo.InvariantCulture, $"{hash[1]}, 22, 22\n"), "");
        (await Kvctl.Plain.RunAsync("hashkv", "--data-dir", data)).Should().Be(expected);
        var defragmented = await Kvctl.Plain.RunAsync("defrag", "--data-dir", data);
        (defragmented.ExitCode, defragmented.Output).Should().Be((0, ""));
        defragmented.Errors.Should().StartWith($"defragmented {data}: ");
        Directory
            .EnumerateFileSystemEntries(Path.Combine(data, "member/snap"))
            .Select(Path.GetFileName)
            .Order(StringComparer.Ordinal)
            .Should()
            .Equal("db-1", "stores");
        (await Kvctl.Plain.RunAsync("hashkv", "--data-dir", data)).Should().Be(expected);
        (await Kvctl.Plain.RunAsync("hashkv", "--data-dir", data, "--rev", "3"))
            .Should()
            .Be(new ProcessResult(1, "", "Error: mvcc: required revision has been compacted\n"));
        (await Kvctl.Plain.RunAsync("migrate", "--data-dir", data, "--target-version", "3.7"))
            .Should()
            .Be(new ProcessResult(0, "", "storage version up-to-date: 3.7\n"));

        server.Start();
        await server.UntilReadyAsync();
        (await AskAsync(server, "", "get", "kept")).Output.Should().Be("kept\nvalue\n");
        (await AskAsync(server, "", "endpoint", "hashkv")).Output.TrimEnd().Split(", ").Should().Equal(hash);
    }

    [Theory]
    [InlineData(
        128,
        "wrong target version format, expected \"X.Y\", got \"3\"",
        "migrate",
        "--data-dir",
        "none",
        "--target-version",
        "3"
    )]
    [InlineData(
        128,
        "failed to parse target version: strconv.ParseInt: parsing \"x\": invalid syntax",
        "migrate",
        "--data-dir",
        "none",
        "--target-version",
        "3.x"
    )]
    [InlineData(
        128,
        "target version \"3.4\" not supported. Minimal \"3.5\"",
        "migrate",
        "--data-dir",
        "none",
        "--target-version",
        "3.4"
    )]
    [InlineData(
        1,
        "stat {0}/none/member/snap/stores: no such file or directory",
        "migrate",
        "--data-dir",
        "{0}/none",
        "--target-version",
        "3.6",
        "--force"
    )]
    [InlineData(
        1,
        "Failed to defragment etcd data[{0}/none] (stat {0}/none/member/snap/stores: no such file or directory)",
        "defrag",
        "--data-dir",
        "{0}/none"
    )]
    [InlineData(1, "stat {0}/none/member/snap/stores: no such file or directory", "hashkv", "--data-dir", "{0}/none")]
    [InlineData(1, "stat {0}/none: no such file or directory", "hashkv", "{0}/none")]
    public async Task OfflineCommand_Refused_SaysWhyAndMakesNothing(int code, string error, params string[] words)
    {
        using var folder = new TestFolder();
        var result = await Kvctl.Plain.RunAsync([
            .. words.Select(word => word.Replace("{0}", folder.Path, StringComparison.Ordinal)),
        ]);
        result
            .Should()
            .Be(new ProcessResult(code, "", $"Error: {error.Replace("{0}", folder.Path, StringComparison.Ordinal)}\n"));
        Directory.EnumerateFileSystemEntries(folder.Path).Should().BeEmpty();
    }

    /// <summary>
    /// With and without --force, migrate refuses another storage version, says what to do instead, and changes nothing.
    /// </summary>
    [Fact]
    public async Task Migrate_ToAnotherVersion_NamesTheWay()
    {
        using var folder = new TestFolder();
        await SaveAsync(Checkout.Server, folder.Combine("file"), folder.Combine("server"));
        var data = folder.Combine("data");
        (await Kvctl.Plain.RunAsync("snapshot", "restore", folder.Combine("file"), "--data-dir", data))
            .ExitCode.Should()
            .Be(0);
        foreach (var force in new[] { "--force=false", "--force" })
        {
            var result = await Kvctl.Plain.RunAsync("migrate", "--data-dir", data, "--target-version", "3.6", force);
            (result.ExitCode, result.Output).Should().Be((1, ""));
            result.Errors.Should().StartWith("Error: cannot migrate to storage version \"3.6\": ");
            result.Errors.Should().Contain("kvctl snapshot save");
        }
    }

    private static async Task SaveAsync(string program, string file, string data)
    {
        using var server = ServerProcess.OneMember(program, data);
        server.Start();
        await server.UntilReadyAsync();
        for (var i = 0; i < 5; i++)
            await AskAsync(server, "", "put", string.Create(CultureInfo.InvariantCulture, $"key{i}"), "value");
        (await AskAsync(server, "", "snapshot", "save", file)).ExitCode.Should().Be(0);
    }

    private static async Task<IReadOnlyList<ScriptStep>> RunAsync(
        IReadOnlyList<ScriptLine> script,
        string tool,
        TestFolder files,
        string name
    )
    {
        var folder = files.Combine(name);
        Directory.CreateDirectory(Path.Combine(folder, "full/member"));
        var good = await File.ReadAllBytesAsync(files.Combine("good.db"));
        await File.WriteAllBytesAsync(Path.Combine(folder, "good.db"), good);
        await File.WriteAllBytesAsync(Path.Combine(folder, "bare.db"), good[..^32]);
        good[^1] ^= 1;
        await File.WriteAllBytesAsync(Path.Combine(folder, "damaged.db"), good);
        await File.WriteAllBytesAsync(Path.Combine(folder, "text"), Encoding.ASCII.GetBytes("no snapshot"));
        File.Copy(files.Combine("ours.db"), Path.Combine(folder, "ours.db"));
        var link = Path.Combine(folder, "etcdutl");
        File.CreateSymbolicLink(link, tool);
        return await new ScriptRun(
            new ScriptTool(link, ToolStart.Always, isKvctl: tool == Checkout.Ctl),
            endpoint: "",
            folder
        ).RunAsync(script);
    }

    private static Task<ProcessResult> AskAsync(ServerProcess server, string input, params string[] words) =>
        ChildProcess.RunAsync(
            Checkout.Etcdctl,
            ["--endpoints", server.Endpoint, "--dial-timeout=1m", "--command-timeout=1m", .. words],
            input
        );
}
