using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Members under systemd continuously archive their changes to a shared directory. Failed restores from that archive
/// must keep the old data. After all data is lost, a restore must bring back every write. The guide's restore, from the
/// archive and from a backup, is killed on one member.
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
        await room.ShellAsync($"WHEN=now\n{await BlockAsync("restore-archive")}");
        await room.SendRestoreFileAsync(_members);
        await room.ExchangeDataAsync(_members);
        await room.UntilHealthyAsync();
        await writers.ExpectAllOnEveryMemberAsync();
    }

    [Fact]
    public async Task ThreeMembers_FromABackupAndFromTheArchive_WithOneKilled_GetTheSameData()
    {
        await using var room = new MachineRoom(releases);
        await StartAsync(room);
        await room.ShellAsync("kvctl put k saved; kvctl --endpoints https://10.0.0.1:2379 get k");
        await room.ShellAsync("kvctl --endpoints https://10.0.0.1:2379 snapshot save backup.db; kvctl put k later");

        await room.PrepareRestoreAsync("backup.db", _members);
        // The kill comes just before the new data takes the place of the old.
        await RestoreAsync(room, "saved", () =>
            room.KillBlockAsync("restore", on: 2, calls: MachineRoom.Exchange, count: 2)
        );

        await room.ShellAsync("kvctl put k archived");
        await room.UntilAsync("kvctl archive get k --print-value-only | grep -x archived");
        await room.ShellAsync("date -u +%FT%T.%6NZ > when; kvctl put k mistake");
        await room.UntilAsync("kvctl archive get k --print-value-only | grep -x mistake");
        await room.ShellAsync("kvctl archive verify; rm cluster.restore");
        var history = (await room.ShellAsync("kvctl archive list | grep ', current$'")).Split(' ', ',')[1];
        var block = (await BlockAsync("restore-archive")).TrimEnd();
        await room.ShellAsync($"WHEN=$(cat when)\n{block} --history {history}");
        await room.SendRestoreFileAsync(_members);
        // The kill comes just after that exchange.
        await RestoreAsync(room, "archived", () =>
            room.KillBlockAsync("restore", on: 2, path: "/var/lib/kvstore/data/restoring")
        );
    }

    /// <summary>Runs steps 3 to 6 of the guide's restore, after which the key "k" must have this value.</summary>
    private static async Task RestoreAsync(MachineRoom room, string value, Func<Task> killRestore)
    {
        const string Revision = "kvctl get k -w fields | sed -n 's/^\"Revision\" : //p'";
        var seen = (await room.ShellAsync(Revision)).Trim();
        await Task.WhenAll(_members.Select(number => room.RunBlockAsync("stop", on: number)));
        await room.RunBlockAsync("restore", on: 1);
        await killRestore();
        (await room.RunBlockAsync("restore", on: 2)).Should().StartWith("changed: ");
        await room.RunBlockAsync("restore", on: 3);
        await Task.WhenAll(_members.Select(number => room.RunBlockAsync("start", on: number)));
        await room.UntilHealthyAsync();

        await room.ShellAsync($"[ $({Revision}) -gt {seen} ]");
        (await room.VotersAsync()).Should().Be("member1 member2 member3");
        var states = new HashSet<string>(StringComparer.Ordinal);
        foreach (var number in _members)
        {
            (await room.RunBlockAsync("restore", on: number)).Should().StartWith("unchanged: ");
            await room.ShellAsync("grep -E '^ETCD_INITIAL_CLUSTER_STATE=.?existing' /etc/kvstore/kvstore.env", number);
            var get = $"kvctl --endpoints https://10.0.0.{number}:2379 get k -w fields";
            states.Add(await room.ShellAsync($"{get} | grep -E '^.(ClusterID|Revision|Value)'"));
        }

        states.Should().ContainSingle().Which.Should().Contain($"\"{value}\"");
    }

    private static async Task<string> BlockAsync(string name)
    {
        var page = await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "docs/operate/archive.md"));
        return page.Split($"```sh {name}\n")[1].Split("```")[0];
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
        var dropIn = await BlockAsync("drop-in");
        foreach (var number in _members)
            await room.ShellAsync($"FOLDER=/post/archive\n{dropIn}", number);

        await room.RunBlockAsync("create");
        await room.StartMembersAsync(_members);
    }
}
