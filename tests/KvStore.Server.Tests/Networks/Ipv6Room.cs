using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Machines that have only IPv6, not even 127.0.0.1. Machine N has the addresses fd00::N and fe80::N%Net0, and the name
/// kvN.test.
/// </summary>
internal sealed class Ipv6Room() : NamespaceRoom("ip link set lo up && ip -6 address | grep -q ::1", Setup)
{
    /// <summary>The administrator's machine. The members' machines are 1 to 4.</summary>
    public const int Admin = 9;

    private const string Setup = """
        set -e
        mount -t tmpfs none /run
        mount --bind hosts /etc/hosts
        ip link add room up type bridge
        echo ::1 localhost > hosts
        for n in 1 2 3 4 9; do
          ip netns add $n
          ip link add to$n up master room type veth peer name Net0 netns $n
          nsenter --net=/run/netns/$n sh -ec "ip link set lo up; ip address del 127.0.0.1/8 dev lo; ip link set Net0 addrgenmode none; ip link set Net0 up
            ip address add fd00::$n/64 dev Net0 nodad; ip address add fe80::$n/64 dev Net0 nodad"
          echo fd00::$n kv$n.test >> hosts
        done
        echo ready
        exec cat
        """;
}
