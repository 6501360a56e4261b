using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Tests `kvctl export` with a snapshot file or the archive as its source.</summary>
[Trait("Tier", "e2e")]
public sealed class ExportSourceTests(ArchivingMember member) : IClassFixture<ArchivingMember>
{
    [Fact]
    public async Task ClusterSnapshotAndArchive_GiveTheSameFile_NowAndInThePast()
    {
        await RunAsync("put a/z old", "put a/deleted old", "put a/again old", "del a/again", "put b other");
        var past = await member.SucceedAsync("export", "a/");
        var time = ArchiveTimes.Text(DateTime.UtcNow);
        var revision = $"--rev={(await member.Client.Maintenance.StatusAsync()).Header.Revision}";
        await RunAsync("put a/z new", "del a/deleted", "put a/again new", "put a/empty ");
        var now = await member.SucceedAsync("export", "a/");
        var (snapshot, archive) = await SaveAsync("same.db");

        past.Should().Match("*\"a/deleted\"*\"a/z\",\"value\":\"old\"*");
        now.Should().Match("*\"a/again\"*\"a/empty\",\"value\":\"\"*\"a/z\",\"value\":\"new\"*");
        foreach (var source in new[] { snapshot, archive })
        {
            (await member.SucceedAsync("export", "a/", source)).Should().Be(now);
            (await member.SucceedAsync("export", "a/", source, revision)).Should().Be(past);
        }

        (await member.SucceedAsync("export", "a/", revision)).Should().Be(past);
        (await member.SucceedAsync("export", "a/", archive, "--at", time)).Should().Be(past);
    }

    [Fact]
    public async Task SnapshotAndArchive_HaveTheTimeOfALease()
    {
        var lease = await member.Client.Lease.GrantAsync(TimeSpan.FromSeconds(250));
        await RunAsync($"put leased 1 --lease {lease}");
        var (snapshot, archive) = await SaveAsync("leased.db");

        foreach (var source in new[] { snapshot, archive })
            (await member.SucceedAsync("export", "leased", source)).Should().Contain($"\"{lease}\",\"ttl\":250}}");
    }

    [Theory]
    [InlineData("data/member/identity")]
    [InlineData("data/member/snap/new")]
    [InlineData("link/identity")]
    [InlineData("other/member/wal/segment")]
    [InlineData("other/member/identity")]
    public async Task Output_AmongTheMembersFiles_IsRefused(string name)
    {
        using var folder = new TestFolder();
        Directory.CreateDirectory(folder.Combine("data/member/snap"));
        Directory.CreateDirectory(folder.Combine("other/member/wal"));
        Directory.CreateSymbolicLink(folder.Combine("link"), folder.Combine("data/member"));

        var export = await member.CtlAsync(
            "export",
            $"--data-dir={folder.Combine("data")}",
            $"--wal-dir={folder.Combine("other/member/wal")}",
            $"--output={folder.Combine(name)}"
        );

        export.Errors.Should().Contain("which has a member's files");
        export.ExitCode.Should().Be(128);
    }

    [Fact]
    public async Task DirectoryOfARunningMember_IsNamed_AlsoIfOnlyTheLogIsItsOwn()
    {
        await using var ctl = new ArchivingMember();
        await ctl.StartAsync(ctl.NewMember("running"));
        var running = ctl.Folder.Combine("running");
        var log = running + "/member/wal";

        var ofBoth = await ctl.CtlAsync("export", "--data-dir", running, "--wal-dir", log);
        var ofLog = await ctl.CtlAsync("export", "--data-dir", ctl.Folder.Combine("stopped"), "--wal-dir", log);

        ofBoth.Errors.Should().Contain($"a running member uses {running};");
        ofLog.Errors.Should().Contain($"a running member uses {log};");
    }

    [Theory]
    [InlineData("--at needs --archive", "--at=now")]
    [InlineData("--skip-hash-check needs --snapshot", "--skip-hash-check")]
    [InlineData("--archive and --snapshot cannot be set at the same time, choose one", "--archive=a", "--snapshot=b")]
    public async Task FlagsOfDifferentSources_AreRefused(string message, params string[] flags) =>
        (await member.CtlAsync(["export", .. flags])).Should().Be(new ProcessResult(128, "", $"Error: {message}\n"));

    /// <summary>
    /// Saves a snapshot, waits until the archive is current, and returns the flag that selects each source.
    /// </summary>
    private async Task<(string Snapshot, string Archive)> SaveAsync(string name)
    {
        await member.SucceedAsync("snapshot", "save", member.Folder.Combine(name));
        await Until.ArchivedAsync(member.Client);
        return ("--snapshot=" + member.Folder.Combine(name), "--archive=" + member.Url);
    }

    private async Task RunAsync(params string[] commands)
    {
        foreach (var command in commands)
            await member.SucceedAsync(command.Split(' '));
    }
}
