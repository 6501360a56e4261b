namespace KvStore.Machines.Tests;

/// <summary>
/// Follows the operator's guide through a failed backup, a failed restore, the loss of a majority, and the loss of all
/// data. Authentication is on, so no user can log in while the majority is lost.
/// </summary>
public sealed class DisasterTests(Releases releases)
{
    private const string LoseData =
        "systemctl kill --signal KILL kvstore; systemctl stop kvstore; rm -r /var/lib/kvstore/data";

    private const string RestoreWithoutRoot = """
        install -o kvstore cluster.restore /var/lib/kvstore && cd /var/lib/kvstore
        runuser -u kvstore -- kvctl member restore cluster.restore --data-dir data --name member4
        """;

    [Fact]
    public async Task FailedBackup_FailedRestore_LostQuorum_ThenLostCluster_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await room.RunBlockAsync("auth-enable", "ROOT_PASSWORD=secret");
        await room.ShellAsync("kvctl put greeting hello");
        var writers = new Writers(room);
        await writers.StartAsync();
        await BackUpAsync(room);
        await GiveUpRestoreAsync(room);
        await writers.StopAsync();
        await writers.ExpectAllOnEveryMemberAsync();

        await ForceNewClusterAsync(room);
        await writers.ExpectAllOnEveryMemberAsync();
        await RestoreAsync(room);
    }

    /// <summary>Tests failed and successful backups. Leaves one backup behind, and member 1 stopped.</summary>
    private static async Task BackUpAsync(MachineRoom room)
    {
        (await room.FailBlockAsync("backup", "KVCTL_CERT=cluster/client.crt KVCTL_KEY=cluster/client.key"))
            .Should()
            .Contain("no member gave a snapshot");
        // Interrupt the backup script in two ways. First kill kvctl before it completes each snapshot download. Then
        // kill the script just before it renames the finished file.
        (await room.FailBlockAsync("backup", MachineRoom.Killing("kvctl")))
            .Should()
            .Contain("no member gave a snapshot");
        await room.FailBlockAsync("backup", "mv() { kill -KILL $$; }; export -f mv");
        (await room.ShellAsync("ls backups; cp acknowledged before-backup")).Should().MatchRegex(@"^\S+\.part\n$");

        await room.RunBlockAsync("stop", on: 1);
        (await room.RunBlockAsync("backup", "KVCTL_COMMAND_TIMEOUT=10s"))
            .Should()
            .MatchRegex("from https://10.0.0.[23]:2379");
        (await room.RunBlockAsync("backup-verify", "BACKUP=$(ls backups/*.db)"))
            .Should()
            .ContainEquivalentOf("total keys");
    }

    private static async Task GiveUpRestoreAsync(MachineRoom room)
    {
        await room.ShellAsync("head -c 5000 backups/*.db > damaged.db");
        await room.FailBlockAsync("restore-file", "BACKUP=damaged.db");
        await room.PrepareRestoreAsync("backups/*.db", 1, 2);
        (await room.FailBlockAsync("restore", on: 2)).Should().Contain("a running member uses");

        // Kill a restore before it swaps the data directories, and then try a restore from a damaged file.
        await room.KillBlockAsync("restore", on: 1, calls: MachineRoom.Exchange, count: 2);
        await room.ShellAsync("truncate -s 5000 cluster.restore", on: 1);
        await room.FailBlockAsync("restore-check", on: 1);
        await room.FailBlockAsync("restore", on: 1);
        await room.RunBlockAsync("start", on: 1);
        await room.UntilHealthyAsync();

        // Kill a restore after it has swapped the data directories, repeat it, and then undo it as the manual says.
        await room.RunBlockAsync("stop", on: 2);
        await room.KillBlockAsync("restore", on: 2, path: "/var/lib/kvstore/data/restoring");
        await room.RunBlockAsync("restore", on: 2);
        await room.ShellAsync("cd /var/lib/kvstore/data; mv member ../unwanted; mv before-*/member .", on: 2);
        await room.RunBlockAsync("start", on: 2);
        await room.UntilHealthyAsync();
    }

    private static async Task ForceNewClusterAsync(MachineRoom room)
    {
        await room.ShellAsync(LoseData, on: 2);
        await room.ShellAsync(LoseData, on: 3);
        await room.FailAsync("kvctl --command-timeout 1s put never there");

        // The recovery must fail on a machine without data, where a refused start has left an empty directory.
        await room.ShellAsync("install -d -o kvstore -m 700 /var/lib/kvstore/data", on: 2);
        await room.FailBlockAsync("quorum-lost", on: 2);
        await room.ClearAsync(2);

        // Recover on the surviving machine. Its member is restarted first, and cannot become ready without a majority.
        await room.ShellAsync("systemctl stop kvstore; systemctl start --no-block kvstore", on: 1);
        await room.UntilAsync("[ $(systemctl show -P MainPID kvstore) != 0 ]", on: 1);
        (await room.FailBlockAsync("clear-machine", on: 1)).Should().Be("activating\n");

        await room.FailBlockAsync("quorum-lost", on: 1);
        (await room.RunBlockAsync("quorum-look", on: 1)).Should().Contain("would change: ");
        await room.KillBlockAsync("quorum-lost", on: 1, count: 2);
        await room.RunBlockAsync("quorum-lost", on: 1);
        await room.AddMemberAsync(2);
        await room.AddMemberAsync(3);
        // A restart of the recovered member must not make a single-member cluster again.
        await room.RunBlockAsync("start-again", on: 1);
        (await room.VotersAsync()).Should().Be("member1 member2 member3");
    }

    private static async Task RestoreAsync(MachineRoom room)
    {
        await room.ShellAsync(LoseData, on: 2);
        await room.LoseServerAsync(3);
        await room.AddServersAsync(4);
        await room.RunBlockAsync("restore-machine", "OLD=member3 NEW=member4 ADDRESS=10.0.0.4");
        await room.SendMemberFileAsync(4);
        await room.RunBlockAsync("prepare", on: 4);
        await room.RestoreAsync("backups/*.db", 1, 2, 4);
        (await room.ShellAsync("kvctl get greeting; kvctl get $(tail -1 acknowledged)"))
            .Should()
            .Be("greeting\nhello\n");
        (await room.ShellAsync("kvctl get load/ --prefix --print-value-only | comm -13 - <(sort before-backup)"))
            .Should()
            .BeEmpty();

        // Restore the same backup again, but at first skip member 4, as a forgetful operator might. That member keeps
        // running with its old data.
        const string Revision = "kvctl get k -w fields | sed -n 's/^\"Revision\" : //p'";
        var seen = (await room.ShellAsync($"kvctl put later again > /dev/null; {Revision}")).Trim();
        await room.PrepareRestoreAsync("backups/*.db", 1, 2, 4);
        await room.ExchangeDataAsync(1, 2);
        await room.UntilAsync("kvctl --endpoints https://10.0.0.1:2379 put meanwhile written");
        await room.FailAsync($"{MachineRoom.Impatient}; kvctl --endpoints https://10.0.0.4:2379 get later");
        await room.RunBlockAsync("stop", on: 4);
        await room.ShellAsync(RestoreWithoutRoot, on: 4);
        await room.RunBlockAsync("start", on: 4);
        await room.UntilHealthyAsync();
        (await room.ShellAsync("kvctl --endpoints https://10.0.0.4:2379 get meanwhile"))
            .Should()
            .Be("meanwhile\nwritten\n");
        await room.ShellAsync($"[ $({Revision}) -gt {seen} ] && [ -z \"$(kvctl get later)\" ]");
        // The earlier `member recover` and the two restores must each have kept the old data in a before-* folder.
        (await room.ShellAsync("ls /var/lib/kvstore/data; find /var/lib/kvstore/data ! -user kvstore", on: 1))
            .Should()
            .MatchRegex("^(before-\\S+\n){3}member\n$");
    }
}
