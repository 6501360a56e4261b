using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Runs the command blocks of docs/troubleshoot/rescue.md.</summary>
[Trait("Tier", "e2e")]
public sealed class RescueTests : IDisposable
{
    private static readonly string _page = File.ReadAllText(Path.Combine(Checkout.Root, "docs/troubleshoot/rescue.md"));

    private readonly LocalMachine _machine = new();

    [Fact]
    public async Task Snapshot_GivesBackMissingKeys_AndNewerValuesStay()
    {
        await _machine.StartAsync();
        await _machine.ShellAsync("kvctl put lost old; kvctl put changed old; kvctl snapshot save kept.db");
        await _machine.ShellAsync("kvctl del lost; kvctl put changed new; kvctl put later new");

        await _machine.ShellAsync(Block("rescue-snapshot"));
        var comparison = await _machine.ShellAsync(Block("rescue-compare"));
        comparison.Should().ContainAll("create \"lost\"", "differs \"changed\"");
        (await _machine.ShellAsync("kvctl get lost")).Should().BeEmpty();

        (await _machine.PasteAsync(Block("rescue-import"))).ExitCode.Should().Be(1, "a key differs");
        (await _machine.ShellAsync("kvctl get '' --prefix")).Should().Be("changed\nnew\nlater\nnew\nlost\nold\n");
    }

    [Fact]
    public async Task Directory_OfOneMemberOfThree_WithAuthentication_IsExported_AndStaysUnchanged()
    {
        // The writes below are not repeated, so a short stall must not cause an election.
        using var cluster = await ProcessCluster.StartAsync(new() { Flags = static _ => ["--election-timeout=5000"] });
        var member = cluster.Members[0];
        foreach (
            var command in new[] { "put lost old", "user add root:pw", "user grant-role root root", "auth enable" }
        )
            await cluster.Ctl(member).SucceedAsync(command.Split(' '));
        await member.TerminateAsync();
        var kept = cluster.Folder(member.Name);
        var checksums = $"find '{kept}' -type f -exec sha256sum {{}} + | sort";
        var before = await _machine.ShellAsync(checksums);

        await _machine.ShellAsync($"KEPT='{kept}'\n{Block("rescue-directory")}");

        var exported = await File.ReadAllLinesAsync(_machine.PathOf("kept.jsonl"));
        exported.Should().Contain("""{"key":"lost","value":"old"}""");
        (await _machine.ShellAsync(checksums)).Should().Be(before);
    }

    [Fact]
    public async Task Directory_OfAMemberThatWasRemovedWhileItRan_IsExported_AsTheClusterExportsIt()
    {
        using var cluster = await ProcessCluster.StartAsync(
            new() { Members = 2, Flags = static _ => ["--election-timeout=5000", "--strict-reconfig-check=false"] }
        );
        var removed = await cluster.LeaderAsync();
        var ctl = cluster.Ctl(removed);
        var lease = (await ctl.SucceedAsync("lease", "grant", "3600")).Split(' ')[1];
        foreach (var command in new[] { "put a/1 old", "put a/1 new", $"put a/2 held --lease={lease}", "put b other" })
            await ctl.SucceedAsync(command.Split(' '));
        string[] export = ["export", "a/", "--data-dir", cluster.Folder(removed.Name)];
        (await Kvctl.Plain.RunAsync(export)).Errors.Should().Contain("a running member uses");
        var past = await ctl.SucceedAsync("export", "a/", "--rev=2");
        await ctl.RunAsync("member", "remove", removed.Name);
        await Until.TrueAsync(() => removed.Process.HasExited);

        var exported = await Kvctl.Plain.SucceedAsync(export);

        exported
            .Split('\n')[1..3]
            .Should()
            .Equal(
                """{"key":"a/1","value":"new"}""",
                $$"""{"key":"a/2","value":"held","lease":"{{lease}}","ttl":3600}"""
            );
        exported.Should().NotContain("other");
        (await Kvctl.Plain.SucceedAsync([.. export, "--rev=2"])).Should().Be(past);
        (await Kvctl.Plain.RunAsync([.. export, "--rev=99"])).Errors.Should().Contain("future revision");
    }

    [Theory]
    [InlineData("kept")]
    [InlineData("kept/member/wal")]
    [InlineData("kept/data/member/wal")]
    public async Task Directory_WithoutAMembersData_Fails_AndExportsNothing(string folder)
    {
        Directory.CreateDirectory(_machine.PathOf(folder));

        var result = await _machine.AttemptAsync($"KEPT=kept\n{Block("rescue-directory")}");

        result.ExitCode.Should().NotBe(0);
        result.Errors.Should().Contain("kept/member/wal");
        Path.Exists(_machine.PathOf("kept.jsonl")).Should().BeFalse();
    }

    public void Dispose() => _machine.Dispose();

    private static string Block(string name) => _page.Split($"```sh {name}\n")[1].Split("```")[0];
}
