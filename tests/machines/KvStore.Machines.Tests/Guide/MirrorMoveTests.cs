namespace KvStore.Machines.Tests;

/// <summary>Tests a migration from etcd to KvStore and back with make-mirror, while clients write.</summary>
public sealed class MirrorMoveTests(Releases releases)
{
    [Fact]
    public async Task FromEtcdAndBack_UnderLoad_LosesNothing()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await EtcdServer.AddToAsync(room);
        var writers = new Writers(room);
        await writers.StartAsync("at_etcd");
        await room.FailBlockAsync("mirror-start", "MOVE_ETCD_KEY=missing.key");
        await room.UntilAsync("[ $(systemctl show -P LoadState kvstore-mirror) = not-found ]");
        await room.RunBlockAsync("mirror-start");
        // The mirror outlasts a restart of the member that it writes to.
        await room.RunBlockAsync("start-again", on: 1);
        await writers.StopAsync();

        (await room.FailBlockAsync("mirror-switch")).Should().Contain("there are still leases");
        await room.ShellAsync("/usr/share/kvstore/move.sh revoke-leases etcd");
        // Kill the switch-over script after it has stopped mirroring from etcd to KvStore, and before it starts
        // mirroring back.
        (await room.FailBlockAsync("mirror-switch", "systemd-run() { kill -KILL $$; }; export -f systemd-run"))
            .Should()
            .Contain("both have the same");
        (await room.FailBlockAsync("mirror-switch", "export MOVE_PREFIX=old/"))
            .Should()
            .Contain("MOVE_PREFIX would compare only a part");
        (await room.FailBlockAsync("mirror-start")).Should().Contain("KvStore is not empty");
        (await room.RunBlockAsync("mirror-switch")).Should().MatchRegex(@"^both have the same 2\d{3} keys");
        await writers.ExpectAllOnEveryMemberAsync();
        (await room.ShellAsync("kvctl get lock")).Should().BeEmpty();

        await writers.StartAsync();
        await room.ShellAsync("kvctl del old/ --prefix");
        await writers.StopAsync();
        await room.RunBlockAsync("mirror-back");
        await writers.ExpectAllInEtcdAsync();
        (await room.ShellAsync("at_etcd get old/ --prefix")).Should().BeEmpty();
        (await room.FailBlockAsync("mirror-back")).Should().Contain("no mirror runs in this direction");
    }
}
