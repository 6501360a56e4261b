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
        var probe = await ChildProcess.RunAsync("unshare", ["-rn", "true"]);
        Assert.SkipWhen(probe.ExitCode != 0, "this user cannot make a namespace");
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

        // The block needs root, which a user namespace provides.
        await File.WriteAllTextAsync(_machine.PathOf("block"), Block("rescue-directory"));
        await _machine.ShellAsync($"KEPT='{kept}' KVCTL_USER=root KVCTL_PASSWORD=pw unshare -r bash block");

        var exported = await File.ReadAllLinesAsync(_machine.PathOf("kept.jsonl"));
        exported.Should().Contain("""{"key":"lost","value":"old"}""");
        (await _machine.ShellAsync("tail -n 1 rescue/log")).Should().Contain("\"stopped\"");
        (await _machine.ShellAsync(checksums)).Should().Be(before);
    }

    [Theory]
    [InlineData("kept")]
    [InlineData("kept/member/wal")]
    [InlineData("kept/data/member/wal")]
    public async Task Directory_WithoutAMembersData_Fails_AndExportsNothing(string folder)
    {
        var probe = await ChildProcess.RunAsync("unshare", ["-rn", "true"]);
        Assert.SkipWhen(probe.ExitCode != 0, "this user cannot make a namespace");
        Directory.CreateDirectory(_machine.PathOf(folder));
        await File.WriteAllTextAsync(_machine.PathOf("block"), Block("rescue-directory"));

        var result = await _machine.AttemptAsync("KEPT=kept unshare -r bash block");

        result.ExitCode.Should().NotBe(0);
        result.Errors.Should().Contain("kept/member/wal");
        Path.Exists(_machine.PathOf("kept.jsonl")).Should().BeFalse();
        Path.Exists(_machine.PathOf("rescue")).Should().BeFalse("the block must work when it is run again");
    }

    public void Dispose() => _machine.Dispose();

    private static string Block(string name) => _page.Split($"```sh {name}\n")[1].Split("```")[0];
}
