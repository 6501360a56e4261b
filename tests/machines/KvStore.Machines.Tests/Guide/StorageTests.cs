namespace KvStore.Machines.Tests;

/// <summary>A member has wrong data, the quota is full, and a disk is full.</summary>
public sealed class StorageTests(Releases releases)
{
    private static readonly int[] _members = [1, 2, 3];

    [Fact]
    public async Task CorruptMember_FullQuota_FullDisk_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.OpenAsync(_members);
        await room.ShellAsync("mkdir /var/lib/kvstore; mount -t tmpfs -o size=500m disk /var/lib/kvstore", on: 2);
        await room.ShellAsync(
            "mkdir cluster; printf '%s\\n' ETCD_CORRUPT_CHECK_TIME=2s ETCD_QUOTA_BACKEND_BYTES=4MB > cluster/settings.env; head -c 1000000 /dev/urandom > value"
        );
        await room.RunBlockAsync("create");
        await room.StartMembersAsync(_members);
        await CorruptMemberAsync(room);
        await FullQuotaAsync(room);
        await FullDiskAsync(room);
    }

    private static async Task CorruptMemberAsync(MachineRoom room)
    {
        // Member 3 is restored from another snapshot than the others, with another value at the same revision.
        await room.ShellAsync(
            """
            kvctl put k right; kvctl --endpoints https://10.0.0.1:2379 get k; kvctl --endpoints https://10.0.0.1:2379 snapshot save 1.db; cp 1.db 2.db
            systemctl start kvstore
            unset KVCTL_{ENDPOINTS,CACERT,CERT,KEY}
            kvctl put k wrong; kvctl snapshot save 3.db
            systemctl stop kvstore
            """
        );
        var members = (await room.ShellAsync("echo $INITIAL_CLUSTER")).Trim();
        await Task.WhenAll(_members.Select(number => room.RunBlockAsync("stop", on: number)));
        foreach (var number in _members)
        {
            await room.SendAsync($"{number}.db", number, "backup.db");
            await room.ShellAsync(
                $"kvctl snapshot restore backup.db --replace --env-file /etc/kvstore/kvstore.env --initial-cluster {members}",
                number
            );
            await room.RunBlockAsync("start", on: number);
        }

        await room.UntilAsync("kvctl alarm list | grep 'memberID:[1-9].*CORRUPT'");
        await room.FailBlockAsync("corrupt", "OLD=");
        (await room.FailAsync("kvctl put k v")).Should().Contain("etcdserver: corrupt cluster");
        (await room.ShellAsync("! kvctl doctor")).Should().Contain("AlarmRaised: member3: the alarm CORRUPT");
        await room.KillBlockAsync("corrupt", "OLD=member3");
        await room.RunBlockAsync("corrupt", "OLD=member3");
        (await room.ShellAsync("kvctl alarm list")).Should().BeEmpty();
        await room.ClearAsync(3);
        await room.AddMemberAsync(3);
        (await room.ShellAsync("kvctl --endpoints https://10.0.0.3:2379 get k")).Should().Be("k\nright\n");
    }

    private static async Task FullQuotaAsync(MachineRoom room)
    {
        const string Fill = "for i in $(seq 6); do kvctl put k$i < value; done";
        (await room.FailAsync(Fill)).Should().Contain("etcdserver: mvcc: database space exceeded");
        (await room.ShellAsync("kvctl alarm list; kvctl del k --prefix")).Should().Contain("alarm:NOSPACE");
        await room.RunBlockAsync("compact");
        await room.RunBlockAsync("space-again");
        (await room.ShellAsync("kvctl alarm list; kvctl put k < value")).Should().Be("OK\n");

        // Fill the store again, and this time recover by raising the quota.
        await room.FailAsync(Fill);
        foreach (var number in _members)
            await room.RunBlockAsync("configure", "kvctl member configure ETCD_CORRUPT_CHECK_TIME=0s", number);
        await room.RunBlockAsync("space-again");
        await room.ShellAsync(Fill);
    }

    private static async Task FullDiskAsync(MachineRoom room)
    {
        await room.ShellAsync("kvctl --endpoints https://10.0.0.1:2379 snapshot save 1.db");
        await room.PrepareRestoreAsync("1.db", 2);
        (await room.FailAsync("head -c 500M /dev/zero > /var/lib/kvstore/ballast", on: 2))
            .Should()
            .Contain("No space left on device");
        // The member notices the full disk only when it has used up the space that it has reserved for its log.
        await room.UntilAsync(
            "kvctl --endpoints https://10.0.0.1:2379 bench put --val-size 1000000 --key-space 5 --total 10 --warm-up 0s; ! curl -sf --noproxy '*' 10.0.0.2:2381/livez"
        );
        await room.UntilAsync("journalctl -u kvstore | grep 'the storage failed; the process is stopping'", on: 2);
        await room.UntilAsync("kvctl --endpoints https://10.0.0.1:2379 put meanwhile written");
        await room.FailBlockAsync("start-again", on: 2);

        // A restore that runs out of disk space must leave the member's data unchanged.
        await room.RunBlockAsync("stop", on: 2);
        await room.FailAsync("head -c 500M /dev/zero >> /var/lib/kvstore/ballast", on: 2);
        (await room.FailBlockAsync("restore", on: 2)).Should().Contain("No space left on device");
        await room.ShellAsync("rm /var/lib/kvstore/ballast", on: 2);
        await room.RunBlockAsync("start-again", on: 2);
        (await room.ShellAsync("kvctl --endpoints https://10.0.0.2:2379 get meanwhile"))
            .Should()
            .Be("meanwhile\nwritten\n");
    }
}
