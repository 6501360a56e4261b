namespace KvStore.Machines.Tests;

/// <summary>A member moves, loses its machine, or loses its log.</summary>
public sealed class ReplaceTests(Releases releases)
{
    [Fact]
    public async Task RunningMember_DeadMachine_LostLog_AreReplacedAsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await room.AddServersAsync(4);
        await room.ShellAsync("kvctl put greeting hello");
        await room.RunBlockAsync("replace-member", "OLD=3 NEW=4");
        (await room.VotersAsync()).Should().Be("member1 member2 member4");
        // The removed member exits, and systemd leaves it stopped.
        await room.UntilAsync("[ $(on 3 'systemctl show -P ActiveState kvstore') = inactive ]");
        (await room[3].ShellAsync("journalctl -u kvstore")).Should().Contain("permanently removed").And.NotContain("Scheduled restart");
        await room.RunBlockAsync("clear-machine", "OLD=3");

        await room.LoseServerAsync(1);
        await room.RunBlockAsync("replace-member", "OLD=1 NEW=3");
        (await room.VotersAsync()).Should().Be("member2 member3 member4");

        await room[2].ShellAsync("systemctl stop kvstore; find /var/lib/kvstore/data -name '*.wal' -delete");
        (await room.FailAsync("start 2")).Should().ContainAll("member2 does not start", "the log is missing");
        await room.RunBlockAsync("remove-lost", "OLD=2");
        await room.RunBlockAsync("clear-machine", "OLD=2");
        await room.RunBlockAsync("add-members", "NEW=2");
        await room.RunBlockAsync("health");
        (await room.ShellAsync("for n in $MEMBERS; do kvctl --endpoints $(client_url $n) get greeting; done")).Should().Contain("hello", Exactly.Thrice());
    }
}
