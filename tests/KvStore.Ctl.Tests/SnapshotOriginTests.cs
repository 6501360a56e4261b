using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Tests from which member `snapshot save` takes its file, and what it says if that may be old.</summary>
[Trait("Tier", "e2e")]
public sealed class SnapshotOriginTests
{
    [Fact]
    public async Task Member_ThatIsCutOff_GivesABackup_OnlyIfNoOtherShowsNewerData()
    {
        using var cluster = await ProcessCluster.StartAsync(new ProcessClusterOptions { HasLinks = true });
        var (old, others) = (cluster.Members[0], cluster.Members.Skip(1).ToList());
        var file = cluster.Folder("backup.db");
        string[] save = ["snapshot", "save", file];
        (await cluster.Ctl(old).RunAsync(save)).Errors.Should().BeEmpty();
        File.Delete(file);
        cluster.CutOff(old);
        await Until.TrueAsync(async () => (await cluster.Ctl(others[0]).RunAsync("put", "late", "1")).ExitCode == 0);

        var refused = await cluster.Ctl(old).RunAsync(save);
        refused.ExitCode.Should().Be(1);
        refused.Errors.Should().Contain("has newer data, so nothing was saved");
        File.Exists(file).Should().BeFalse();

        var allowed = await cluster.Ctl(old).RunAsync([.. save, "--allow-old"]);
        allowed.ExitCode.Should().Be(0);
        allowed.Errors.Should().Contain("so the snapshot may be old");
        (await HasLateKeyAsync(file)).Should().BeFalse();

        var chosen = await cluster.Ctl().RunAsync(save);
        (chosen.ExitCode, chosen.Errors).Should().Be((0, ""));
        (await HasLateKeyAsync(file)).Should().BeTrue();

        // Among survivors without a majority, the newest data counts.
        await others[1].KillAsync();
        File.Delete(file);
        (await cluster.Ctl().RunAsync(save)).Errors.Should().Contain("so the snapshot may be old");
        (await HasLateKeyAsync(file)).Should().BeTrue();

        await others[0].KillAsync();
        var last = await cluster.Ctl(old).RunAsync(save);
        last.ExitCode.Should().Be(0);
        last.Errors.Should().Contain("has no leader, so the snapshot may be old");
        (await HasLateKeyAsync(file)).Should().BeFalse();
    }

    private static async Task<bool> HasLateKeyAsync(string file)
    {
        var result = await Kvctl.Plain.RunAsync("get", "late", "--snapshot", file);
        result.ExitCode.Should().Be(0, result.Errors);
        return result.Output.Length > 0;
    }
}
