namespace KvStore.Machines.Tests;

/// <summary>Members are added and removed.</summary>
public sealed class ScaleTests(Releases releases)
{
    [Fact]
    public async Task OneToThreeToFiveAndBack_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync(members: 1);
        await room.AddServersAsync(2, 3, 4, 5);
        await room.ShellAsync("set_flags ETCD_MAX_TXN_OPS=500");
        await room.RunBlockAsync("add-members", "NEW='2 3'");
        (await room.FailAsync("set +e; set_flags ETCD_MAX_TXN_OPS=5oo")).Should().Contain("member1 gets its old settings back");
        await room.ShellAsync("kvctl endpoint health; for n in $MEMBERS; do on $n '! grep 5oo /etc/kvstore/kvstore.env'; done");
        await room.RunBlockAsync("add-members", "NEW='4 5'");
        (await room.VotersAsync()).Should().Be("member1 member2 member3 member4 member5");
        (await room[5].ShellAsync("cat /etc/kvstore/kvstore.env")).Should().Contain("ETCD_MAX_TXN_OPS=500");
        // Five survive the loss of two.
        await room.ShellAsync("for n in 4 5; do on $n 'systemctl stop kvstore'; done; kvctl put greeting five; start 4 5");

        await room.RunBlockAsync("remove-members", "GONE='4 5'");
        (await room.VotersAsync()).Should().Be("member1 member2 member3");
        await room.RunBlockAsync("remove-members", "GONE='3 1'");
        (await room.VotersAsync()).Should().Be("member2");
        (await room.ShellAsync("echo $KVCTL_ENDPOINTS; kvctl get greeting")).Should().Be("https://10.0.0.2:2379\ngreeting\nfive\n");
    }
}
