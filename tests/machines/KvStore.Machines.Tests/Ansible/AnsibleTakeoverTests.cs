using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>The playbook takeover. docs/internals/testing/ansible.md lists the cases.</summary>
public sealed class AnsibleTakeoverTests(Releases releases)
{
    [Fact]
    public async Task Takeover_WithAFailedStartAndInterrupted_LosesNoWrite()
    {
        await using var room = new AnsibleRoom();
        await room.OpenAsync(releases, 1, 2, 3);
        await StartEtcdAsync(room);
        await room.EnableAuthenticationAsync();
        await room.StartWriterAsync();

        await room[3].ShellAsync("systemctl stop etcd");
        await room.RefuseAsync("takeover", "etcd does not run on member3");
        await room[3].ShellAsync("systemctl start etcd");
        await room.PlantFailingStartAsync();
        await room.SetAsync("kvstore_settings: {PLANTED: 1}");
        await room.FailAsync("takeover", "etcd was started again on this member");
        (await room.OnEachAsync("until systemctl -q is-active etcd; do [ $SECONDS -lt 120 ]; sleep 0.2; done; systemctl is-enabled etcd"))
            .Should().AllBe("enabled");
        await room.ExpectMembersAsync(1, 2, 3);

        await room.SetAsync();
        await room.InterruptAsync("takeover", "Stop the next etcd");
        await room.PlayAsync("takeover");
        await room.RepeatAsync("takeover");
        (await room.OnEachAsync("systemctl show -P ActiveState -P UnitFileState etcd kvstore | xargs"))
            .Should().AllBe("inactive disabled active enabled");
        await room.ExpectMembersAsync(1, 2, 3);

        await room.OnEachAsync("kvctl takeover finish --data-dir /var/lib/etcd/default");
        await room.ShellAsync("mkdir host_vars; echo 'kvstore_settings: {ETCD_LOG_LEVEL: warn}' > host_vars/member2.yml");
        await room.PlayAsync("configure");
        await room.ExpectMembersAsync(1, 2, 3);
    }

    /// <summary>Debian's unit of etcd, with TLS for clients. Some of its settings are variables, and some are flags.</summary>
    private static async Task StartEtcdAsync(AnsibleRoom room)
    {
        var unit = Path.GetFullPath("../lib/systemd/system/etcd.service", Path.GetDirectoryName(Checkout.Etcd)!);
        await room.ShellAsync("kvctl cluster create member1=10.0.0.1 member2=10.0.0.2 member3=10.0.0.3");
        for (var n = 1; n <= 3; n++)
        {
            await room.ShellAsync($"scp -q cluster/ca.crt cluster/member{n}.{{crt,key}} 10.0.0.{n}:");
            await room[n].CopyAsync(Checkout.Etcd, "/usr/bin/");
            await room[n].CopyAsync(unit, "/usr/lib/systemd/system/");
            await room[n].ShellAsync($"""
                useradd --system etcd
                install -d -o etcd -g etcd -m 700 /var/lib/etcd /etc/etcd
                install -o etcd -m 600 ~admin/*.crt ~admin/*.key /etc/etcd
                cat > /etc/default/etcd <<END
                ETCD_NAME=member{n}
                ETCD_LISTEN_CLIENT_URLS=https://10.0.0.{n}:2379
                ETCD_LISTEN_PEER_URLS=http://10.0.0.{n}:2380
                ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.{n}:2380
                ETCD_INITIAL_CLUSTER=member1=http://10.0.0.1:2380,member2=http://10.0.0.2:2380,member3=http://10.0.0.3:2380
                DAEMON_ARGS=--client-cert-auth --advertise-client-urls https://10.0.0.{n}:2379 -trusted-ca-file=etc/etcd/ca.crt \
                  --cert-file /etc/etcd/member{n}.crt --key-file /etc/etcd/member{n}.key
                END
                systemctl enable --now --no-block etcd
                """);
        }

        await room.OnEachAsync("systemctl start etcd");
    }
}
