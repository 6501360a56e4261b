namespace KvStore.Machines.Tests;

/// <summary>A member moves, loses its machine, or loses its log, while clients write.</summary>
public sealed class ReplaceTests(Releases releases)
{
    [Fact]
    public async Task RunningMember_DeadMachine_LostLog_AreReplacedAsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await room.AddServersAsync(4);
        var writers = new Writers(room);
        await writers.StartAsync();

        (await room.FailBlockAsync("replace-member", "OLD=member33 NEW=member4 ADDRESS=10.0.0.4"))
            .Should()
            .Contain("no member has the name member33");

        // The first attempt has a mistyped address, which no machine has.
        await room.RunBlockAsync("replace-member", "OLD=member3 NEW=member4 ADDRESS=10.0.0.44");
        (await room.FailBlockAsync("remove-member", "OLD=member3")).Should().Contain("member4 is to replace member3");
        await room.RunBlockAsync("remove-member", "OLD=member4");
        await room.KillBlockAsync("replace-member", "OLD=member3 NEW=member4 ADDRESS=10.0.0.4");
        await room.RunBlockAsync("replace-member", "OLD=member3 NEW=member4 ADDRESS=10.0.0.4");
        await room.FailBlockAsync("clear-machine", on: 3);
        await room.JoinAsync(4);
        await room.RemoveMemberAsync(3);
        (await room.VotersAsync()).Should().Be("member1 member2 member4");
        (await room.ShellAsync("journalctl -u kvstore", on: 3))
            .Should()
            .Contain("permanently removed")
            .And.NotContain("Scheduled restart");

        await room.LoseServerAsync(1);
        await room.RunBlockAsync("replace-member", "OLD=member1 NEW=member3 ADDRESS=10.0.0.3");
        await room.JoinAsync(3);
        await room.RunBlockAsync("remove-member", "OLD=member1");
        (await room.VotersAsync()).Should().Be("member2 member3 member4");

        await room.ShellAsync("systemctl stop kvstore; find /var/lib/kvstore/data -name '*.wal' -delete", on: 2);
        (await room.FailBlockAsync("check", on: 2)).Should().Contain("the log is missing");
        await room.RemoveMemberAsync(2);
        await room.RunBlockAsync("clear-machine", on: 2);
        await room.AddMemberAsync(2);
        await writers.StopAsync();
        await writers.ExpectAllOnEveryMemberAsync();
    }
}
