namespace KvStore.Machines.Tests;

/// <summary>Members are added and removed while clients write.</summary>
public sealed class ScaleTests(Releases releases)
{
    [Fact]
    public async Task OneToThreeToFiveAndBack_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.OpenAsync(1, 2, 3, 4, 5);
        await room.ShellAsync("kvctl cluster create member1=10.0.0.1; echo ETCD_LOG_LEVEL=info > cluster/settings.env");
        await room.StartMembersAsync(1);
        await room.RunBlockAsync("configure", on: 1);
        var writers = new Writers(room);
        await writers.StartAsync();
        (await room.FailBlockAsync("add-member", "NEW=member2 ADDRESS=10.0.0.1"))
            .Should()
            .Contain("member1 has the address");
        await room.KillBlockAsync("add-member", "NEW=member2 ADDRESS=10.0.0.2", count: 3);
        await room.RunBlockAsync("add-member", "NEW=member2 ADDRESS=10.0.0.2");
        await room.SendMemberFileAsync(2);
        await room.KillBlockAsync("join", on: 2, count: 3);
        foreach (var number in new[] { 2, 3, 4, 5 })
            await room.AddMemberAsync(number);
        (await room.VotersAsync()).Should().Be("member1 member2 member3 member4 member5");
        (await room.ShellAsync("cat /etc/kvstore/kvstore.env", on: 5))
            .Should()
            .ContainAll("ETCD_LOG_LEVEL=info", "ETCD_QUOTA_BACKEND_BYTES=8GiB");

        // Five members survive the loss of two. The two stopped members can then be removed, but a running member
        // cannot.
        await room.RunBlockAsync("stop", on: 4);
        await room.RunBlockAsync("stop", on: 5);
        (await room.FailBlockAsync("remove-member", "OLD=member3")).Should().Contain("unhealthy cluster");
        await room.KillBlockAsync("remove-member", "OLD=member4");
        foreach (var number in new[] { 4, 5, 3, 1 })
            await room.RemoveMemberAsync(number);
        (await room.VotersAsync()).Should().Be("member2");
        (await room.ShellAsync("echo $KVCTL_ENDPOINTS")).Should().Be("https://10.0.0.2:2379\n");
        await writers.StopAsync();
        await writers.ExpectAllOnEveryMemberAsync();
    }
}
