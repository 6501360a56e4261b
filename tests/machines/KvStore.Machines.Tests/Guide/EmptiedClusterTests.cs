namespace KvStore.Machines.Tests;

/// <summary>All members of the guide's cluster start without their data, as if their disks were not mounted.</summary>
public sealed class EmptiedClusterTests(Releases releases)
{
    private const string PutDataBack = """
        systemctl stop kvstore
        rm -rf /var/lib/kvstore/data
        mv /var/lib/kvstore/detached /var/lib/kvstore/data
        systemctl reset-failed kvstore
        systemctl start --no-block kvstore
        """;

    private static readonly int[] _members = [1, 2, 3];

    [Fact]
    public async Task AllDataDirectoriesEmpty_NoMemberServes_UntilTheDataIsBack()
    {
        await using var room = new MachineRoom(releases);
        await room.StartClusterAsync();
        await room.RunBlockAsync("auth-enable", "ROOT_PASSWORD=secret");
        await room.ShellAsync("kvctl put greeting hello");
        // A busy host can cause other findings, so the exit code does not count.
        (await room.ShellAsync("kvctl doctor || true"))
            .Should()
            .Contain("3 members")
            .And.NotContainAny("FoundingAllowed", "NoCompaction");

        await OnAllAsync(number => room.RunBlockAsync("stop", on: number));
        await OnAllAsync(number => room.ShellAsync("mv /var/lib/kvstore/data /var/lib/kvstore/detached", number));
        await OnAllAsync(number => room.ShellAsync("systemctl start --no-block kvstore", number));

        await OnAllAsync(number =>
            room.UntilAsync("journalctl -t kvstore | grep 'bootstrap an empty cluster without users'", number)
        );
        foreach (var number in _members)
        {
            await room.FailAsync("systemctl is-active kvstore", number);
            await room.ShellAsync("[ -z \"$(find /var/lib/kvstore -path '*/data/*' -name '*.wal')\" ]", number);
            await room.FailAsync(
                $"{MachineRoom.Impatient}; kvctl --endpoints https://10.0.0.{number}:2379 get greeting --consistency s"
            );
        }

        await OnAllAsync(number => room.ShellAsync(PutDataBack, number));
        await room.UntilHealthyAsync();
        (await room.ShellAsync("kvctl get greeting")).Should().Be("greeting\nhello\n");
    }

    private static Task OnAllAsync(Func<int, Task> step) => Task.WhenAll(_members.Select(step));
}
