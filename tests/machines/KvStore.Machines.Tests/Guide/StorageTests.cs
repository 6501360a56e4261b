namespace KvStore.Machines.Tests;

/// <summary>A member has wrong data, the quota is full, and a disk is full.</summary>
public sealed class StorageTests(Releases releases)
{
    [Fact]
    public async Task CorruptMember_FullQuota_FullDisk_AsWritten()
    {
        await using var room = new MachineRoom(releases);
        await room.OpenAsync();
        await room[2].ShellAsync("mkdir /var/lib/kvstore; mount -t tmpfs -o size=500m disk /var/lib/kvstore");
        await room.ShellAsync("printf '%s\\n' ETCD_CORRUPT_CHECK_TIME=2s ETCD_QUOTA_BACKEND_BYTES=4000000 >> member.env; head -c 1000000 /dev/urandom > value");
        await room.RunBlockAsync("first-start");
        await CorruptMemberAsync(room);
        await FullQuotaAsync(room);
        await FullDiskAsync(room);
    }

    private static async Task CorruptMemberAsync(MachineRoom room)
    {
        // Member 3 is restored from another snapshot than the others, with another value at the same revision.
        await room.ShellAsync("""
            kvctl put k wrong; kvctl --endpoints $(client_url 1) get k; kvctl --endpoints $(client_url 1) snapshot save 3.db
            wipe() { for n in $MEMBERS; do on $n 'systemctl stop kvstore; rm -r /var/lib/kvstore/data'; done; }
            wipe; start $MEMBERS
            kvctl put k right; kvctl --endpoints $(client_url 1) get k; kvctl --endpoints $(client_url 1) snapshot save 1.db; cp 1.db 2.db
            wipe
            for n in $MEMBERS; do
              send $n $n.db /tmp/data.db
              on $n "runuser -u kvstore -- env -C / kvctl snapshot restore /tmp/data.db --name member$n --data-dir /var/lib/kvstore/data \
                --initial-cluster $(initial_cluster) --initial-advertise-peer-urls $(peer_url $n)"
            done
            for n in $MEMBERS; do on $n 'systemctl start --no-block kvstore'; done
            """);
        await room.UntilAsync("kvctl alarm list | grep CORRUPT");
        (await room.FailAsync("kvctl put k v")).Should().Contain("etcdserver: corrupt cluster");
        (await room.RunBlockAsync("corrupt")).Should().Contain("member3 differs");
        (await room.FailBlockAsync("clear-machine", "OLD=1")).Should().Contain("machine 1 is still a member");
        await room.RunBlockAsync("clear-machine", "OLD=3");
        await room.RunBlockAsync("add-members", "NEW=3");
        await room.RunBlockAsync("health");
        (await room.FailBlockAsync("corrupt")).Should().Contain("no member is named by an alarm CORRUPT");
        (await room.ShellAsync("kvctl --endpoints $(client_url 3) get k")).Should().Be("k\nright\n");
    }

    private static async Task FullQuotaAsync(MachineRoom room)
    {
        const string Fill = "for i in $(seq 6); do kvctl put k$i < value; done";
        (await room.FailAsync(Fill)).Should().Contain("etcdserver: mvcc: database space exceeded");
        (await room.ShellAsync("kvctl alarm list; kvctl del k --prefix")).Should().Contain("alarm:NOSPACE");
        await room.RunBlockAsync("compact");
        await room.RunBlockAsync("space-again");
        (await room.ShellAsync("kvctl alarm list; kvctl put k < value")).Should().Be("OK\n");

        // The other way out is a higher quota.
        await room.FailAsync(Fill);
        await room.ShellAsync("set_flags ETCD_QUOTA_BACKEND_BYTES=1000000000 ETCD_CORRUPT_CHECK_TIME=0s");
        await room.RunBlockAsync("space-again");
        await room.ShellAsync(Fill);
    }

    private static async Task FullDiskAsync(MachineRoom room)
    {
        (await room[2].AttemptAsync("head -c 500M /dev/zero > /var/lib/kvstore/ballast")).Errors.Should().Contain("No space left on device");
        // The member notices it when it has used up the space that it has reserved for its log.
        await room.UntilAsync("""
            kvctl --endpoints $(client_url 1) bench put --val-size 1000000 --key-space 5 --total 10 --warm-up 0s
            on 2 'journalctl -u kvstore | grep "the storage failed; the process is stopping"'
            """);
        await room.UntilAsync("kvctl --endpoints $(client_url 1) put meanwhile written");
        (await room.FailBlockAsync("disk-full", "FULL=2")).Should().ContainAll("No space left on device", "100%");
        await room[2].ShellAsync("rm /var/lib/kvstore/ballast");
        await room.RunBlockAsync("disk-full", "FULL=2");
        (await room.ShellAsync("kvctl --endpoints $(client_url 2) get meanwhile")).Should().Be("meanwhile\nwritten\n");
    }
}
