using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>etcd 3.5 where the guide expects it, with a CA of its own, authentication, 2,000 keys, and a key with a lease.</summary>
internal static class EtcdServer
{
    public const string Start = """
        on 9 'systemd-run --unit etcd --collect --same-dir --service-type notify /usr/local/bin/etcd --data-dir etcd-data \
          --listen-client-urls https://10.0.0.9:2379 --advertise-client-urls https://10.0.0.9:2379 \
          --cert-file etcd/server.crt --key-file etcd/server.key --client-cert-auth --trusted-ca-file etcd/ca.crt'
        """;

    public static async Task AddToAsync(MachineRoom room)
    {
        await room.AddServersAsync(9);
        await room[9].CopyAsync(Checkout.Etcd, "/usr/local/bin/");
        await room.SaveBlockAsync("etcd-settings");
        await room.ShellAsync($"""
            for what in ca 'client root' 'member server 10.0.0.9'; do $scripts/make-certs.sh etcd $what; done
            scp -qr etcd root@10.0.0.9:
            {Start}
            at_etcd bench put --key-prefix old/ --sequential-keys --total 2000 --clients 50 --warm-up 0s
            printf '\0\n\377' | at_etcd put $'odd \n\376'
            at_etcd put lock held --lease $(at_etcd lease grant 3600 | cut -d' ' -f2)
            at_etcd user add root:secret
            at_etcd auth enable
            """);
    }
}
