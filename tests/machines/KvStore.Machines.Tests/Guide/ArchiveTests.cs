using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Members under systemd continuously archive their changes to a shared directory. Failed restores from that archive
/// must keep the old data. After all data is lost, a restore must bring back every write.
/// </summary>
public sealed class ArchiveTests(Releases releases)
{
    private const string Url = "file:///post/archive";

    private static readonly int[] _members = [1, 2, 3];

    [Fact]
    public async Task FailedRestore_KeepsTheOldData_AndTheNextOneHasEveryWrite()
    {
        await using var room = new MachineRoom(releases);
        await StartAsync(room);
        var writers = new Writers(room);
        await writers.StartAsync();
        var cluster = (await room.ShellAsync("echo $INITIAL_CLUSTER")).Trim();
        string Restore(string flags = "", string key = "/post/archive.key") =>
            $"kvctl archive restore {Url} --archive-key-file {key} --replace --env-file /etc/kvstore/kvstore.env --initial-cluster {cluster} {flags}";

        (await room.FailAsync(Restore(), on: 1)).Should().Contain("a running member uses");
        await room.RunBlockAsync("stop", on: 1);
        (await room.FailAsync($"printf %064d 1 > wrong.key; {Restore(key: "wrong.key")}", on: 1))
            .Should()
            .Contain("which is not in the key file");
        var killed = await room[1]
            .AttemptAsync($"{MachineRoom.Killing("kvctl", MachineRoom.Exchange, count: 2)}\n{Restore()}");
        killed.ExitCode.Should().Be(128 + ChildProcess.SignalKill, killed.ToString());
        await room.RunBlockAsync("start", on: 1);
        await room.UntilHealthyAsync();
        await writers.StopAsync();
        await writers.ExpectAllOnEveryMemberAsync();

        // kvctl.env has the URL and the key file of settings.env.
        await room.UntilAsync("kvctl archive get $(tail -1 acknowledged) --at now | grep load/");
        foreach (var number in _members)
            await room.ShellAsync("systemctl stop kvstore; rm -r /var/lib/kvstore/data", number);
        var same = (await room.ShellAsync($"{Restore()} 2>&1 | grep -o -- '--history .*'", on: 1)).Trim();
        await Task.WhenAll(_members[1..].Select(number => room.ShellAsync(Restore(same), number)));
        await Task.WhenAll(_members.Select(number => room.RunBlockAsync("start", on: number)));
        await room.UntilHealthyAsync();
        await writers.ExpectAllOnEveryMemberAsync();
    }

    private static async Task StartAsync(MachineRoom room)
    {
        await room.OpenAsync(_members);
        await room.ShellAsync(
            $"""
            chmod 755 /post; install -d -o kvstore /post/archive
            printf %064d 7 | install -o kvstore -m 600 /dev/stdin /post/archive.key
            mkdir cluster; printf '%s\n' ETCD_ARCHIVE_URL={Url} ETCD_ARCHIVE_KEY_FILE=/post/archive.key > cluster/settings.env
            """
        );
        var page = await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "docs/operate/archive.md"));
        var dropIn = page.Split("```sh drop-in\n")[1].Split("```")[0];
        foreach (var number in _members)
            await room.ShellAsync($"FOLDER=/post/archive\n{dropIn}", number);

        await room.RunBlockAsync("create");
        await room.StartMembersAsync(_members);
    }
}
