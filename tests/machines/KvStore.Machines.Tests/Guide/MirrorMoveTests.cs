namespace KvStore.Machines.Tests;

/// <summary>The move from a busy etcd by make-mirror, and back.</summary>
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
        (await room.FailAsync("mirror at_etcd --no-such-flag; catch_up at_etcd kvctl")).Should().Contain("no mirror runs");
        await room.RunBlockAsync("mirror-start");
        // The mirror outlasts a restart of the member that it writes to.
        await room.ShellAsync("start 1");
        await writers.StopAsync();

        (await room.FailBlockAsync("mirror-switch")).Should().Contain("there are still leases");
        await room.ShellAsync("revoke_leases at_etcd");
        (await room.RunBlockAsync("mirror-switch")).Should().MatchRegex(@"^both have the same 2\d{3} keys");
        await writers.ExpectAllOnEveryMemberAsync();
        (await room.ShellAsync("kvctl get lock")).Should().BeEmpty();
        (await room.FailBlockAsync("mirror-switch")).Should().Contain("no mirror runs in this direction");

        await writers.StartAsync();
        await room.ShellAsync("kvctl del old/ --prefix");
        await writers.StopAsync();
        await room.RunBlockAsync("mirror-back");
        await writers.ExpectAllInEtcdAsync();
        (await room.ShellAsync("at_etcd get old/ --prefix")).Should().BeEmpty();
    }
}
