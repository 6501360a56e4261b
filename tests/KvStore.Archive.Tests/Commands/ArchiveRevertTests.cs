using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Tests `kvctl archive revert` on a member that allows at most 20 operations in a transaction.</summary>
[Trait("Tier", "e2e")]
public sealed class ArchiveRevertTests(ArchivingMember member) : IClassFixture<ArchivingMember>
{
    [Fact]
    public async Task Revert_BringsBackTheKeysOfItsPrefixes_AndSaysWhatItLeaves()
    {
        var alive = await GrantAsync();
        var gone = await GrantAsync();
        await RunAsync(
            "put a/z old",
            "put a/deleted old",
            "put a/same old",
            $"put b,c/leased old --lease {alive}",
            $"put a/expired old --lease {gone}",
            "put b/other old"
        );
        var time = ArchiveTimes.Text(DateTime.UtcNow);
        await RunAsync(
            "put a/z new",
            "del a/deleted",
            "put a/same old",
            "del b,c/leased",
            $"lease revoke {gone}",
            "put a/newer new",
            "del b/other"
        );
        var revision = (await Until.ArchivedAsync(member.Client)).Revision;
        string[] revert =
        [
            "archive",
            "revert",
            member.Url,
            "--prefix",
            "a/",
            "--prefix",
            "b,c/",
            "--prefix",
            "a/d",
            "--to-time",
            time,
        ];

        var dry = await member.CtlAsync([.. revert, "--dry-run"]);
        dry.Output.Should()
            .Be(
                "change \"a/z\"\ncreate \"a/deleted\"\ncreate \"b,c/leased\"\nskip \"a/expired\" (its lease is gone)\nkeep \"a/newer\" (newer)\n"
            );
        dry.Errors.Should()
            .Match("would revert to *: 2 created, 1 changed, 0 deleted\nnewer keys that stay: 1;*lease is gone: 1;*");
        (await member.Client.Maintenance.StatusAsync()).Header.Revision.Should().Be(revision);

        await member.SucceedAsync(revert);
        (await member.SucceedAsync("lease", "timetolive", alive, "--keys")).Should().NotContain("b,c/leased");
        (await member.SucceedAsync([.. revert, "--change-leases"])).Should().EndWith("change \"b,c/leased\"\n");
        (await member.SucceedAsync("get", "a/", "b0"))
            .Should()
            .Be("a/deleted\nold\na/newer\nnew\na/same\nold\na/z\nold\nb,c/leased\nold\n");
        (await member.SucceedAsync("lease", "timetolive", alive, "--keys")).Should().Contain("[b,c/leased]");

        (await member.SucceedAsync([.. revert, "--delete-newer", "--without-lease"]))
            .Should()
            .Be("delete \"a/newer\"\ncreate \"a/expired\" (without its lease, which is gone)\n");
        (await member.SucceedAsync([.. revert, "--delete-newer", "--without-lease"])).Should().BeEmpty();
    }

    [Fact]
    public async Task DeleteNewer_WithAForgottenSlash_WritesNothing_UnlessForced()
    {
        var meant = await DeleteManyAsync("/team1/");
        await RunAsync("put /team10/colour red");
        string[] slip = [.. meant.Select(static word => word == "/team1/" ? "/team1" : word), "--delete-newer"];

        var refused = await member.CtlAsync(slip);

        refused.ExitCode.Should().Be(128);
        refused.Errors.Should().ContainAll("/team10/colour", "--force");
        (await member.SucceedAsync("get", "--prefix", "/team1")).Should().Be("/team10/colour\nred\n");
        var dry = await member.CtlAsync([.. slip, "--dry-run"]);
        dry.ExitCode.Should().Be(0);
        dry.Errors.Should().Contain("longer names");
        await member.SucceedAsync([.. slip, "--exclude", "/team10/"]);
        (await member.SucceedAsync([.. slip, "--force"])).Should().Be("delete \"/team10/colour\"\n");
    }

    [Fact]
    public async Task KeysChangedMeanwhile_AreNamedAndLeft_AndAllOthersComeBack()
    {
        var revert = await DeleteManyAsync("many/");
        using var output = new InterferingOutput(() =>
            RunAsync("put many/040 theirs", "put many/041 theirs", "put many/069 theirs")
        );

        var first = await member.CtlAsync(output, revert);

        first.ExitCode.Should().Be(1);
        first.Output.Should().Contain("busy \"many/040\" (changed by somebody else meanwhile)\n");
        first
            .Errors.Should()
            .Match(
                "reverted to *: 67 created, 0 changed, 0 deleted\nError: reverted 67 of 70 keys; changed by somebody else meanwhile, "
                    + "and left so: \"many/040\", \"many/041\", \"many/069\"; leave such keys out with --exclude, or stop their writers * --to-index *"
            );
        string[] again = [.. revert[..^2], "--to-index", first.Errors.Trim().Split(' ')[^1]];
        (await member.SucceedAsync([.. again, "--exclude", "many/04"])).Should().Be("change \"many/069\"\n");
        (await member.SucceedAsync("get", "many/040", "--print-value-only")).Should().Be("theirs\n");
    }

    [Fact]
    public async Task ExcludedKeys_AreNeitherCreatedNorChangedNorDeleted_AndAnExclusionWithoutKeysIsWarnedOf()
    {
        await RunAsync("put ex/in old", "put ex/out/changed old", "put ex/gone old");
        var revision = (await member.Client.Maintenance.StatusAsync()).Header.Revision.ToString(
            CultureInfo.InvariantCulture
        );
        await RunAsync("put ex/in new", "put ex/out/changed new", "del ex/gone", "put ex/out/newer new");
        await Until.ArchivedAsync(member.Client);

        var result = await member.CtlAsync(
            "archive",
            "revert",
            member.Url,
            "--prefix",
            "ex/",
            "--to-revision",
            revision,
            "--delete-newer",
            "--exclude",
            "ex/out/",
            "--exclude",
            "ex/gone",
            "--exclude",
            "in"
        );

        (result.ExitCode, result.Output).Should().Be((0, "change \"ex/in\"\n"));
        result
            .Errors.Split('\n')
            .Should()
            .ContainSingle(line => line.Contains("--exclude matches no key", StringComparison.Ordinal))
            .Which.Should()
            .Contain("\"exclude\":\"in\"");
        (
            await member.CtlAsync(
                "archive",
                "revert",
                "file:///nowhere",
                "--prefix",
                "ex/",
                "--to-revision",
                revision,
                "--exclude",
                ""
            )
        )
            .Errors.Should()
            .Be("Error: --exclude \"\" leaves out all keys of a --prefix\n");
    }

    [Theory]
    [InlineData("ended/", "--without-lease=false", "skip \"ended/040\" (its lease is gone)\n", 69)]
    [InlineData("freed/", "--without-lease", "create \"freed/040\" (without its lease, which is gone)\n", 70)]
    public async Task LeaseThatEndsMeanwhile_HoldsUpNoOtherKey(string prefix, string flag, string line, int keys)
    {
        var lease = await GrantAsync();
        var revert = await DeleteManyAsync(prefix, $"put {prefix}040 old --lease {lease}");
        using var output = new InterferingOutput(() => RunAsync($"lease revoke {lease}"));

        var result = await member.CtlAsync(output, [.. revert, flag, "--change-leases"]);

        result.ExitCode.Should().Be(0, result.Errors);
        result.Output.Should().Contain(line);
        (await member.Client.Kv.CountAsync(KeyRange.Prefix(prefix))).Should().Be(keys);
    }

    [Fact]
    public async Task Revert_WhoseResultFitsTheLimit_Succeeds()
    {
        var revert = await DeleteManyAsync("fits/");
        await RunAsync("limit set fits/ --bytes 30000", $"put fits/069 {new string('x', 29_900)}");

        (await member.SucceedAsync(revert)).Should().StartWith("change \"fits/069\"\n");
    }

    [Fact]
    public async Task Error_AdvisesToRunAgain_OnlyIfItsCauseMayPass()
    {
        var revert = await DeleteManyAsync("full/");
        await RunAsync("limit set full/ --keys 20");
        (await member.CtlAsync(revert))
            .Errors.Should()
            .Match(
                "Error: *reverted 16 of 70 keys (--to-index *remove that cause first, or leave the refused keys out with --exclude\n"
            )
            .And.NotContain("again");

        await using var other = new ArchivingMember();
        await other.InitializeAsync();
        using var output = new InterferingOutput(other.Server.KillAsync);
        (await other.CtlAsync(output, [.. revert, "--other-cluster", "--command-timeout", "10s"]))
            .Errors.Should()
            .Match("*reverted 16 of 70 keys; to go on, run the command again with --to-index *");
    }

    [Fact]
    public async Task ValueThatFitsOnlyIntoAPut_IsNamed_AndTheOtherKeysComeBack()
    {
        await member.Client.Kv.PutAsync("big/max", new string('x', 1_572_820));
        var revision = (await member.Client.Kv.PutAsync("big/small", "old")).Revision.Value.ToString(
            CultureInfo.InvariantCulture
        );
        await RunAsync("del --prefix big/");
        await Until.ArchivedAsync(member.Client);

        var result = await member.CtlAsync(
            "archive",
            "revert",
            member.Url,
            "--prefix",
            "big/",
            "--to-revision",
            revision
        );

        result.ExitCode.Should().Be(1);
        result.Output.Should().Be("create \"big/small\"\n");
        result
            .Errors.Should()
            .Match(
                "reverted to *: 1 created, 0 changed, 0 deleted\nError: reverted 1 of 2 keys; too large for a transaction: \"big/max\"; put each*"
            );
    }

    [Fact]
    public async Task ValueAboveTheLimitOfKvctlOrOfGrpc_IsNamed_AfterTheSummary()
    {
        await using var roomy = new ArchivingMember { Flags = ["--max-request-bytes", "4000000"] };
        await roomy.InitializeAsync();
        await roomy.SucceedAsync("put", "huge/a", new string('x', 3_000_000), "--max-request-bytes", "4000000");
        await roomy.SucceedAsync(
            "put",
            "huge/leased",
            "old",
            "--lease",
            (await roomy.SucceedAsync("lease", "grant", "600")).Split(' ')[1]
        );
        await roomy.SucceedAsync("put", "huge/small", "old");
        await Until.ArchivedAsync(roomy.Client);

        foreach (var limit in new[] { "0", "4000000" })
        {
            await RunAsync("del --prefix huge/");
            var result = await member.CtlAsync(
                "archive",
                "revert",
                roomy.Url,
                "--prefix",
                "huge/",
                "--to-revision",
                "4",
                "--other-cluster",
                "--max-request-bytes",
                limit
            );

            result.ExitCode.Should().Be(1);
            result.Output.Should().EndWith("create \"huge/small\"\n", result.Errors);
            result
                .Errors.Should()
                .Match(
                    "*1 created*lease is gone: 1;*too large for a transaction: \"huge/a\";*on the members and for kvctl*"
                );
        }
    }

    [Fact]
    public async Task MissingSegment_IsShownByList_AndByVerifyAsJson()
    {
        for (var i = 0; i < 3; i++)
        {
            await RunAsync("put hole value");
            await Until.ArchivedAsync(member.Client);
        }

        var folder = member.CopyArchive("hole");
        var missing = Directory
            .GetFiles(Directory.GetDirectories(folder).Single() + "/changes")
            .Order(StringComparer.Ordinal)
            .ToList()[^2];
        File.Delete(missing);
        var name = Path.GetRelativePath(folder, missing);

        (await member.CtlAsync("archive", "list", "file://" + folder))
            .Errors.Should()
            .Contain("an object is missing")
            .And.Contain(name);
        (
            JsonNode.Parse(await member.SucceedAsync("archive", "list", "file://" + folder, "-w", "json"))![0]!
                ["missing"]
                ?.ToJsonString()
            ?? "none"
        )
            .Should()
            .Be($"[\"{name}\"]");
        JsonNode.Parse((await member.CtlAsync("archive", "verify", "file://" + folder, "-w", "json")).Output)![
            "faults"
        ]![0]!
            .ToString()
            .Should()
            .Contain(name);
    }

    [Fact]
    public async Task TimeAfterTheEndOfAnArchiveThatIsBehind_IsRefused()
    {
        await RunAsync("put behind old");
        await Until.ArchivedAsync(member.Client);
        var url = "file://" + member.CopyArchive("behind");
        await RunAsync("put behind good");

        var result = await member.CtlAsync("archive", "revert", url, "--prefix", "behind", "--to-time", "now");

        (await member.SucceedAsync("get", "behind")).Should().Be("behind\ngood\n");
        result.ExitCode.Should().Be(1);
        result.Errors.Should().Match("*Error: the archive ends before that time, at *--to-index *");
    }

    [Fact]
    public async Task ArchiveOfAnotherCluster_IsRefused_UnlessItIsMeant()
    {
        var other = new ArchivedCluster(1);
        other.Put("whose", "theirs");
        string[] revert =
        [
            "archive",
            "revert",
            other.UntilArchived().SaveTo(member.Folder.Combine("other")),
            "--prefix",
            "whose",
            "--to-revision",
            "2",
        ];

        var result = await member.CtlAsync(revert);

        (await member.SucceedAsync("get", "whose")).Should().BeEmpty();
        result
            .Errors.Should()
            .Match(
                "*writes to another archive*\nError: the cluster has history *, which does not continue history 00000000000000a1*--other-cluster*"
            );
        (await member.SucceedAsync([.. revert, "--other-cluster"])).Should().Be("create \"whose\"\n");
    }

    [Fact]
    public async Task HistoryThatTheClusterHasLeftToACopy_NeedsOtherCluster_AndTheErrorSaysSo()
    {
        const string Advice = "add --other-cluster, also if the cluster has left that history to a copy";
        await using var own = new ArchivingMember();
        await own.InitializeAsync();
        await own.SucceedAsync("put", "key", "before");
        var old = (await Until.ArchivedAsync(own.Client)).History;
        await own.Server.KillAsync();
        (await ChildProcess.RunAsync("cp", ["-a", own.Folder.Combine("data"), own.Folder.Combine("copy")]))
            .ExitCode.Should()
            .Be(0);
        var (copy, client) = await own.StartAsync(own.NewMember("copy", "--archive-url", own.Url));
        await client.Kv.PutAsync("key", "of the copy");
        await Until.ArchivedAsync(client);
        await copy.KillAsync();
        own.Server.Start();
        await own.Server.UntilReadyAsync();
        await own.SucceedAsync("put", "key", "mistake");
        await Until.TrueAsync("a new history", async () =>
            (await own.Client.Maintenance.StatusAsync()).Archive.History is [_, ..] id && id != old
        );
        string[] revert = ["archive", "revert", own.Url, "--prefix", "key", "--history", old, "--to-revision", "2"];

        (await own.CtlAsync(revert)).Errors.Should().Contain(Advice);
        // A member makes the folder of a history a moment before the object that describes it.
        var described = own.Folder.Combine($"archive/{(await Until.ArchivedAsync(own.Client)).History}/history");
        File.Move(described, own.Folder.Combine("history"));
        (await own.CtlAsync(revert)).Errors.Should().Contain(Advice);
        await own.SucceedAsync([.. revert, "--other-cluster"]);

        (await own.SucceedAsync("get", "key")).Should().Be("key\nbefore\n");
    }

    [Fact]
    public async Task Revert_KeepsToTheLimitsOfItsPrefix_AndWarnsOfAPrefixWithoutKeys()
    {
        await RunAsync([.. Enumerable.Range(0, 40).Select(static number => $"put limited/old{number} value")]);
        var revision = (await member.Client.Maintenance.StatusAsync()).Header.Revision.ToString(
            CultureInfo.InvariantCulture
        );
        await RunAsync(
            "del --prefix limited/",
            "put limited/new1 value",
            "put limited/new2 value",
            "limit set limited/ --keys 40 --writes-per-second 20"
        );
        await Until.ArchivedAsync(member.Client);

        var result = await member.CtlAsync(
            "archive",
            "revert",
            member.Url,
            "--prefix",
            "limited/",
            "--prefix",
            "mistyped/",
            "--to-revision",
            revision,
            "--delete-newer"
        );

        result.ExitCode.Should().Be(0, result.Errors);
        result
            .Errors.Should()
            .Contain("40 created, 0 changed, 2 deleted")
            .And.Contain("has no key, then or now\",\"prefix\":\"mistyped/\"");
    }

    [Theory]
    [InlineData("needs --prefix", "--to-time", "now")]
    [InlineData("needs --at, --rev or --to-index", "--prefix", "")]
    public async Task Revert_GuessesNeitherKeysNorMoment(string message, params string[] flags)
    {
        var result = await member.CtlAsync(["archive", "revert", member.Url, .. flags]);

        result.ExitCode.Should().Be(128);
        result.Errors.Should().Contain(message);
    }

    [Fact]
    public async Task GetAndLog_AnswerFromTheArchive()
    {
        var from = ArchiveTimes.Text(DateTime.UtcNow);
        await RunAsync("put seen/a 1", "put unseen 1", "put seen/b 1");
        var middle = ArchiveTimes.Text(DateTime.UtcNow);
        await RunAsync("put seen/a 22", "del seen/b", "limit set seen/ --keys 5", "role add reader");
        await Until.TrueAsync("the role is archived", async () =>
            (await member.SucceedAsync("archive", "log", member.Url)).Contains("reader", StringComparison.Ordinal)
        );

        (await member.SucceedAsync("archive", "get", member.Url, "seen/a", "--at", middle)).Should().Be("seen/a\n1\n");
        (await member.SucceedAsync("archive", "get", member.Url, "seen/", "--prefix", "--at", middle))
            .Should()
            .Be("seen/a\n1\nseen/b\n1\n");
        (await member.SucceedAsync("archive", "get", member.Url, "seen/", "--prefix", "--print-value-only"))
            .Should()
            .Be("22\n");
        (await member.SucceedAsync("archive", "log", member.Url, "--prefix", "seen/", "--from", from, "--to", middle))
            .Should()
            .MatchRegex(
                "^20\\S+Z revision \\d+ index \\d+ user - PUT \"seen/a\" \\(1 B\\)\n.* PUT \"seen/b\" \\(1 B\\)\n$"
            );
        var lines = (await member.SucceedAsync("archive", "log", member.Url, "--from", middle, "-w", "json")).Split(
            '\n',
            StringSplitOptions.RemoveEmptyEntries
        );
        lines
            .Select(line => (string?)JsonNode.Parse(line)!["action"])
            .Should()
            .Equal("PUT", "DELETE", "LIMIT-SET", "ROLE-SET");
        ((string?)JsonNode.Parse(lines[0])!["value"]).Should().Be(Convert.ToBase64String("22"u8));
        (await member.CtlAsync("archive", "list", member.Url + "-other"))
            .Should()
            .Be(new ProcessResult(1, "", $"Error: {member.Url}-other has no archive\n"));
    }

    /// <summary>
    /// Writes 70 keys, runs the commands, and deletes the keys. Returns the command that brings them back.
    /// </summary>
    private async Task<string[]> DeleteManyAsync(string prefix, params string[] commands)
    {
        for (var i = 0; i < 70; i++)
            await member.Client.Kv.PutAsync($"{prefix}{i:d3}", "old");
        await RunAsync(commands);
        var revision = (await member.Client.Maintenance.StatusAsync()).Header.Revision.ToString(
            CultureInfo.InvariantCulture
        );
        await RunAsync($"del --prefix {prefix}");
        await Until.ArchivedAsync(member.Client);
        return ["archive", "revert", member.Url, "--prefix", prefix, "--to-revision", revision];
    }

    private async Task<string> GrantAsync() => (await member.SucceedAsync("lease", "grant", "600")).Split(' ')[1];

    private async Task RunAsync(params string[] commands)
    {
        foreach (var command in commands)
            await member.SucceedAsync(command.Split(' '));
    }

    /// <summary>
    /// Runs an action when `archive revert` first prints something, which is after its first transaction.
    /// </summary>
    private sealed class InterferingOutput(Func<Task> act) : StringWriter(CultureInfo.InvariantCulture)
    {
        public override void Write(string? value)
        {
            if (GetStringBuilder().Length == 0)
                act().GetAwaiter().GetResult();
            base.Write(value);
        }
    }
}
