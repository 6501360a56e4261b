using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>
/// Runs etcd 3.5 at the address that the guide uses, with a CA of its own, authentication, 2,000 keys, and a key with a
/// lease.
/// </summary>
internal static class EtcdServer
{
    public const int Number = 9;

    public const string Start = """
        systemd-run --unit etcd --collect --same-dir --service-type notify /usr/local/bin/etcd --data-dir etcd-data \
          --listen-client-urls https://10.0.0.9:2379 --advertise-client-urls https://10.0.0.9:2379 \
          --cert-file etcd/server.crt --key-file etcd/server.key --client-cert-auth --trusted-ca-file etcd/ca.crt
        """;

    public static async Task AddToAsync(MachineRoom room)
    {
        await room.AddServersAsync(Number);
        await room[Number].CopyAsync(Checkout.Etcd, "/usr/local/bin/");
        await room.ShellAsync(
            $$"""
            cat > session.sh <<'END'
            {{OperationsGuide.Block("move-settings")}}
            at_etcd() { kvctl --endpoints $MOVE_ETCD_URL --cacert $MOVE_ETCD_CACERT --cert $MOVE_ETCD_CERT --key $MOVE_ETCD_KEY "$@"; }
            END
            for what in ca 'client root' 'member server 10.0.0.9'; do /usr/share/kvstore/make-certs.sh etcd $what; done
            """
        );
        await room.SendAsync("etcd", Number, "etcd");
        await room.ShellAsync(Start, Number);
        await room.ShellAsync(
            """
            at_etcd bench put --key-prefix old/ --sequential-keys --total 2000 --clients 50 --warm-up 0s
            printf '\0\n\377' | at_etcd put $'odd \n\376'
            at_etcd put lock held --lease $(at_etcd lease grant 3600 | cut -d' ' -f2)
            at_etcd user add root:secret
            at_etcd auth enable
            """
        );
    }
}
