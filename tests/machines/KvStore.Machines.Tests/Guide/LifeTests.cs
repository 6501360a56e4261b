namespace KvStore.Machines.Tests;

/// <summary>The first start, and the tasks of every day.</summary>
public sealed class LifeTests(Releases releases)
{
    [Fact]
    public async Task FirstStart_Health_Backups_Auth_Logs_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.OpenAsync();
        await StartWithOneFailureAsync(room);
        await ClosePeerPortAsync(room);
        await room.RunBlockAsync("backup");
        (await room.RunBlockAsync("backup-verify")).Should().ContainEquivalentOf("total keys");
        await room.RunBlockAsync("backup-cron");
        (await room.ShellAsync("cat /etc/cron.d/kvstore-backup")).Should().Contain("\n0 * * * * root ");

        // From here on, everything runs with authentication.
        await room.RunBlockAsync("auth-enable", "ROOT_PASSWORD=first");
        var since = (await room.ShellAsync("date +%s")).Trim();
        await room.RunBlockAsync("backup-cron", "SCHEDULE='* * * * *'");
        (await room.FailAsync("kvctl --cert certs/client.crt --key certs/client.key get k")).Should().Contain("permission denied");
        (await room.RunBlockAsync("backup-user")).Should().Contain("backups/kvstore-");
        await room.RunBlockAsync("root-password", "ROOT_PASSWORD=second");
        (await room.ShellAsync("kvctl --user root:second put k v")).Should().Be("OK\n");
        (await room.RunBlockAsync("health")).Should().Contain("[+]linearizable_read ok", Exactly.Thrice());
        (await room.RunBlockAsync("slow-disk")).Should().Contain("etcd_disk_wal_fsync_duration_seconds_count ", Exactly.Thrice());

        await room.RunBlockAsync("log-rotation");
        await room.RunBlockAsync("auto-compaction");
        (await room.ShellAsync("for n in $MEMBERS; do on $n 'grep -c \"ready to serve client requests\" /var/log/kvstore/kvstore.log'; done")).Should().Be("2\n2\n2\n");
        await ExpectRestartsAsync(room);

        await room.ShellAsync("on 1 'systemctl stop kvstore'");
        (await room.RunBlockAsync("backup")).Should().Contain("from https://10.0.0.2:2379");
        await room.UntilAsync($"journalctl -t kvstore-backup --since @{since} | grep 'backups/kvstore-.*db from'");
    }

    private static async Task StartWithOneFailureAsync(MachineRoom room)
    {
        await room[2].ShellAsync("systemd-run --unit other --socket-property ListenStream=2379 sleep infinity");
        (await room.FailBlockAsync("first-start")).Should().ContainAll("member2 does not start", "address already in use");
        await room.ShellAsync("on 2 'systemctl stop other.*'; start 2");
        (await room[2].ShellAsync("systemctl is-enabled kvstore; stat -c '%U:%G %a' /etc/kvstore/certs/member2.key /var/lib/kvstore/data"))
            .Should().Be("enabled\nroot:kvstore 640\nkvstore:kvstore 700\n");
        (await room.FailBlockAsync("first-start")).Should().Contain("machine 1 already has data");
    }

    private static async Task ClosePeerPortAsync(MachineRoom room)
    {
        const string AskAsClient = "curl -sS --noproxy '*' --max-time 20 --cacert certs/ca.crt --cert certs/client.crt --key certs/client.key $(peer_url 1)";
        await room.FailAsync(AskAsClient);

        // A member whose settings do not restrict the names.
        await room.ShellAsync("on 1 'sed -i /ALLOWED_HOSTNAME/d /etc/kvstore/kvstore.env'; start 1");
        await room.ShellAsync(AskAsClient);
        (await room.FailBlockAsync("peer-name", "PEER_NAME=other.example")).Should().Contain("member1 lacks the name other.example");
        await room.RunBlockAsync("peer-name");
        await room.FailAsync(AskAsClient);
    }

    private static async Task ExpectRestartsAsync(MachineRoom room)
    {
        await room.ShellAsync("on 3 'systemctl kill --signal KILL kvstore'");
        await room.UntilAsync("[ $(on 3 'systemctl show -P NRestarts kvstore') = 1 ] && ask 3 readyz");
        await room.ShellAsync("on 3 'systemctl kill --signal HUP kvstore'");
        await room.UntilAsync("[ $(on 3 'systemctl show -P NRestarts kvstore') = 2 ] && ask 3 readyz");
    }
}
