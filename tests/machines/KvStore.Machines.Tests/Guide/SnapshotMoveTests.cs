using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>Tests a migration from etcd to KvStore and back with snapshots, while clients write.</summary>
public sealed class SnapshotMoveTests(Releases releases)
{
    [Fact]
    public async Task FromEtcdAndBack_UnderLoad_LosesNothing()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await EtcdServer.AddToAsync(room);
        var writers = new Writers(room);
        await writers.StartAsync("at_etcd");

        await room.FailBlockAsync(
            "from-etcd",
            $"{MachineRoom.Impatient} MOVE_ETCD_CERT=cluster/root.crt MOVE_ETCD_KEY=cluster/root.key"
        );
        // Kill kvctl before it completes the snapshot. move.sh starts kvctl through env, so the killing wrapper must
        // replace env.
        await room.FailBlockAsync("from-etcd", MachineRoom.Killing("env"));
        (await room.ShellAsync("ls from-etcd*")).Should().Be("from-etcd.db.part\n");

        // Take etcd's snapshot while clients still write. The later comparison of both clusters must then report
        // missing keys.
        await room.RunBlockAsync("from-etcd");
        await writers.StopAsync();
        await room.RestoreAsync("from-etcd.db", 1, 2, 3);
        (await room.FailBlockAsync("compare")).Should().Contain("< \"Key\" : \"load/");

        await room.RunBlockAsync("from-etcd");
        await room.RestoreAsync("from-etcd.db", 1, 2, 3);
        (await room.RunBlockAsync("compare")).Should().MatchRegex(@"^both have the same 2\d{3} keys");
        await writers.ExpectAllOnEveryMemberAsync();
        (
            await room.ShellAsync(
                "kvctl auth status; kvctl --user root:secret lease timetolive --keys $(kvctl lease list | sed 1d)"
            )
        )
            .Should()
            .ContainAll("Authentication Status: true", "attached keys([lock])");

        await writers.StartAsync();
        await writers.StopAsync();
        await room.Administrator.CopyAsync(
            Path.Combine(Path.GetDirectoryName(Checkout.Etcd)!, "etcdutl"),
            "/usr/local/bin/"
        );
        (await room.FailBlockAsync("to-etcd", "unset KVCTL_ENDPOINTS")).Should().Contain("KVCTL_ENDPOINTS");
        await room.KillBlockAsync("to-etcd");
        await room.RunBlockAsync("to-etcd");
        await room.ShellAsync("systemctl stop etcd", EtcdServer.Number);
        await room.SendAsync("etcd-data", EtcdServer.Number, "etcd-data");
        await room.ShellAsync(EtcdServer.Start, EtcdServer.Number);
        await room.RunBlockAsync("compare");
        await writers.ExpectAllInEtcdAsync();
    }
}
