namespace KvStore.Machines.Tests;

/// <summary>
/// Tests the playbooks `create`, `backup` and `restore`. docs/internals/testing/ansible.md lists the cases.
/// </summary>
public sealed class AnsibleDataTests(Releases releases)
{
    private const string Good = "BACKUP=good.db";

    [Fact]
    public async Task CreateBackUpAndRestore_WithWrongInputAndInterrupted_LoseNoWrite()
    {
        await using var room = new AnsibleRoom();
        await room.OpenAsync(releases, 1, 2);
        await CreateAsync(room);
        await room.EnableAuthenticationAsync();
        await BackUpAsync(room);
        await RefuseRestoreAsync(room);
        await RestoreAsync(room);
    }

    private static async Task CreateAsync(AnsibleRoom room)
    {
        await room.RefuseAsync("create", "the machine of member3 cannot be reached");
        await room.AddServerAsync(3);
        await room.ShellAsync(
            "mkdir host_vars; echo 'kvstore_settings: {ETCD_HEARTBEAT_INTERVAL: soon}' > host_vars/member3.yml"
        );
        await room.RefuseAsync("create", "soon");

        await room.ShellAsync("rm -r host_vars");
        await room.StartWriterAsync();
        await room.InterruptAsync("create", "Start the members");
        await room.PlayAsync("create");
        await room.RepeatAsync("create");
        await room.ExpectMembersAsync(1, 2, 3);

        await room[3].ShellAsync("systemctl stop kvstore; mv /var/lib/kvstore/{data,away}");
        await room.RefuseAsync("create", "member3 has lost its data");
        await room[3].ShellAsync("mv /var/lib/kvstore/{away,data}; systemctl start kvstore");
    }

    private static async Task BackUpAsync(AnsibleRoom room)
    {
        await room.ShellAsync("sort acknowledged > before-backup");
        await room.PlayAsync("backup");
        var first = await room.ShellAsync("cp backups/*.db good.db; ls backups/*.db");
        await room.ShellAsync("kvctl put after backup");

        await room.SetAsync(
            "{kvstore_backup_keep: 1, kvstore_client: {cacert: cluster/ca.crt, cert: cluster/client.crt, key: cluster/client.key}}"
        );
        await room.FailAsync("backup", "etcdserver: permission denied");

        // A wrapper around kvctl kills the playbook after the snapshot is saved and before it is verified.
        await room.SetAsync("kvstore_backup_keep: 1");
        await room.SaveAsync(
            "kvctl",
            "#!/bin/bash\n[ \"$1 $2\" != 'snapshot status' ] || kill -KILL -- -$GROUP\nexec /usr/bin/kvctl \"$@\""
        );
        await room.SaveAsync("play.sh", $"export PATH=$PWD:$PATH GROUP=$$\n{AnsibleManual.Block("backup")}");
        await room.ShellAsync("chmod +x kvctl; setsid --wait bash play.sh || ls backups/*.part");
        (await room.ShellAsync("ls backups/*.db")).Should().Be(first);

        await room.StopWriterAsync();
        await room.PlayAsync("backup");
        await room.RepeatAsync("backup");
        (await room.ShellAsync("stat -c %a backups backups/*.db")).Should().Be("700\n600\n");
        (await room.ShellAsync("ls backups/*.db")).Should().NotBe(first);
        await room.StartWriterAsync();
    }

    private static async Task RefuseRestoreAsync(AnsibleRoom room)
    {
        await room.ShellAsync("cp good.db bad.db; printf damage | dd of=bad.db bs=1 seek=9000 conv=notrunc");
        await room.RefuseAsync("restore", "bad.db is damaged", "BACKUP=bad.db");
        await room.SetHostsAsync(1);
        await room.RefuseAsync("restore", "member2 still runs", Good);
        await room.SetHostsAsync(1, 2, 3);

        // Make one machine fail the checks before the restore. The playbook must then stop on all machines, even if
        // Ansible's default strategy is "free".
        await room[3].ShellAsync("echo ETCD_FORCE_NEW_CLUSTER=true >> /etc/kvstore/kvstore.env");
        await room.RefuseAsync("restore", "ETCD_FORCE_NEW_CLUSTER", $"{Good} ANSIBLE_STRATEGY=free");
        await room.ExpectMembersAsync(1, 2, 3);

        await room.LoseServerAsync(3);
        await room.RefuseAsync("restore", "the machine of member3 cannot be reached", Good);
    }

    /// <summary>Restores the cluster with a fresh machine in place of the lost machine.</summary>
    private static async Task RestoreAsync(AnsibleRoom room)
    {
        await room.AddServerAsync(4);
        await room.SetHostsAsync(1, 2, 4);
        await room.InterruptAsync("restore", "Replace the data", Good);
        await room.ShellAsync("sort acknowledged | comm -23 - before-backup > undone");
        await room.PlayAsync("restore", Good);
        (await room.ShellAsync("kvctl get after; kvctl put after restore")).Should().Be("OK\n");
        (await room.RepeatAsync("restore", Good)).Should().Contain("was restored before");
        await room.ExpectMembersAsync(1, 2, 4);
        (await room.OnEachAsync("ls /var/lib/kvstore-ansible")).Should().AllBe("restores.json");
        (await room.ShellAsync("ls backups")).Should().NotContain(".restore");

        await room.SetAsync("kvstore_again: second");
        await room.PlayAsync("restore", Good);
        (await room.ShellAsync("kvctl get after")).Should().BeEmpty();
    }
}
