using KvStore.Testing;
using static KvStore.Server.Tests.Ipv6Room;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests whether listeners accept IPv4 and IPv6, and which of them clients try. The simulated machines have only IPv6,
/// except that the first one also has 127.0.0.1.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class AddressFamilyTests : IDisposable
{
    private const string Widened = "0.0.0.0 accepts IPv6, too";

    private readonly Ipv6Room _room = new();

    [Theory]
    [InlineData("--socket-reuse-port=false", "4 6")]
    [InlineData("--socket-reuse-port", "4 6")]
    [InlineData("--listen-ipv4-only", "4")]
    public async Task AnyAddress_OfAMember_TakesBothFamilies_UnlessToldOtherwise(string flag, string families)
    {
        await OpenAsync();
        var member = await StartMemberAsync("0.0.0.0", [flag]);
        foreach (var port in new[] { 2379, 2380, 2381 })
            (await FamiliesAtAsync(port)).Should().Be(families);
        member.Process.Errors.Split(Widened).Should().HaveCount(families == "4" ? 1 : 4, "each port is logged once");
    }

    [Theory]
    [InlineData("gateway", "0.0.0.0:23790", "--listen-ipv4-only=false", "4 6")]
    [InlineData("gateway", "0.0.0.0:23790", "--listen-ipv4-only", "4")]
    [InlineData("gateway", "[fe80::1%Net0]:23790", "--listen-ipv4-only=false", "")]
    [InlineData("grpc-proxy", "0.0.0.0:23790", "--listen-ipv4-only=false", "4 6")]
    [InlineData("grpc-proxy", "0.0.0.0:23790", "--listen-ipv4-only", "4")]
    [InlineData("grpc-proxy", "[fe80::1%Net0]:23790", "--listen-ipv4-only=false", "")]
    public async Task Proxy_ListensAsAMemberDoes(string proxy, string address, string flag, string families)
    {
        await OpenAsync();
        await StartMemberAsync("[fe80::1%25Net0]", []);
        var started = _room.Start(
            1,
            Checkout.Server,
            [proxy, "start", "--listen-addr", address, "--endpoints=[fe80::1%Net0]:2379", flag]
        );
        await started.UntilLoggedAsync(proxy == "gateway" ? "ready to proxy" : "started gRPC proxy");
        (await FamiliesAtAsync(23790)).Should().Be(families);
        if (families != "4")
            await _room.ShellAsync(
                Admin,
                "kvctl --endpoints [fe80::1%Net0]:23790 put k v; etcdctl --command-timeout=30s --endpoints 'http://[fe80::1%25Net0]:23790' get k"
            );
    }

    /// <summary>
    /// Go's clients send the IPv6 zone in the authority, and resend that header after some dozens of calls. The test
    /// forces a resend on the same connection by changing the zone.
    /// </summary>
    [Fact]
    public async Task Zone_InTheAuthority_IsAcceptedOverTls_InEveryRequest()
    {
        await OpenAsync();
        await StartMemberAsync(
            "[::]",
            [
                "--auto-tls",
                "--listen-client-urls=https://[::]:2379",
                "--advertise-client-urls=https://[fe80::1%25Net0]:2379",
            ]
        );
        static string Request(string zone) =>
            $"-sSkg --noproxy '*' -o /dev/null -w '%{{http_version}} %{{http_code}} %{{num_connects}},' -H 'Host: [fe80::1%25{zone}]:2379' https://[fe80::1%25Net0]:2379/version";
        (await _room.ShellAsync(Admin, $"curl {Request("a")} --next {Request("a")} --next {Request("b")}"))
            .Should()
            .Be("2 200 1,2 200 0,2 200 0,\n");
    }

    /// <summary>
    /// In earlier releases, 0.0.0.0 was IPv4 only, so operators added IPv6 with a second listen URL or a gateway. Both
    /// setups must keep working.
    /// </summary>
    [Fact]
    public async Task AnyAddress_BesideAnotherListenerOfIpv6_StaysOnIpv4()
    {
        await OpenAsync();
        await _room
            .Start(1, Checkout.Server, ["gateway", "start", "--listen-addr=[::1]:2381", "--endpoints=127.0.0.1:2379"])
            .UntilLoggedAsync("ready to proxy");
        var member = await StartMemberAsync("0.0.0.0", ["--listen-client-urls=http://0.0.0.0:2379,http://[::1]:2379"]);
        (await FamiliesAtAsync(2379), await FamiliesAtAsync(2381)).Should().Be(("4 6", "4 6"));
        member
            .Process.Errors.Split("cannot listen on IPv6")
            .Should()
            .HaveCount(2, "only the port of the other program is a surprise");
    }

    /// <summary>DOTNET_SYSTEM_NET_DISABLEIPV6=1 simulates a kernel without IPv6.</summary>
    [Theory]
    [InlineData("0.0.0.0", "0")]
    [InlineData("0.0.0.0", "1")]
    [InlineData("[::]", "1")]
    [InlineData("localhost", "1")]
    public async Task Machine_WithoutIpv6_ServesIpv4(string host, string lacksSockets)
    {
        await OpenAsync();
        await _room.ShellAsync(1, "ip -6 address flush dev lo; ip -6 address flush dev Net0");
        await StartMemberAsync(
            host,
            [],
            new Dictionary<string, string> { ["DOTNET_SYSTEM_NET_DISABLEIPV6"] = lacksSockets }
        );
        await _room.ShellAsync(
            1,
            $"echo 127.0.0.1 localhost >> hosts; DOTNET_SYSTEM_NET_DISABLEIPV6={lacksSockets} kvctl --endpoints localhost:2379 put k v"
        );
    }

    [Fact]
    public async Task Addresses_InLogsAndSettings_HaveTheirUsualForm()
    {
        await OpenAsync();
        await _room.ShellAsync(1, "ip -6 route add default dev Net0");
        var member = await StartMemberAsync("0.0.0.0", ["--host-whitelist=fd00::1"]);
        (await _room.ShellAsync(Admin, "kvctl --endpoints [fd00::1]:2379 member list"))
            .Should()
            .Contain("http://[fd00::1]:2380");
        await _room.ShellAsync(Admin, "curl -sSfg --noproxy '*' http://[fd00::1]:2379/version");
        await _room.ShellAsync(
            1,
            "curl -sS --noproxy '*' -H 'Connection: upgrade' -H 'Upgrade: kvstore-peer' http://127.0.0.1:2380/kvstore.peer.Peer/Stream"
        );
        await member.UntilLoggedAsync("\"remote-addr\":\"127.0.0.1:");
    }

    /// <summary>
    /// Packets to fd00::8 are dropped. The resolver returns that address first, because it is closer to the client's
    /// address.
    /// </summary>
    [Fact]
    public async Task Name_WhoseFirstAddressIsSilent_IsReachedAtTheNext()
    {
        await OpenAsync();
        await StartMemberAsync("[fd00::1]", []);
        await _room.ShellAsync(
            Admin,
            """
            ip neighbour add fd00::8 lladdr 02:00:00:00:00:08 dev Net0
            printf '%s both.test\n' fd00::8 fd00::1 >> hosts
            kvctl --endpoints both.test:2379 put k v
            """
        );
    }

    public void Dispose() => _room.Dispose();

    private async Task OpenAsync()
    {
        await _room.OpenAsync();
        await _room.ShellAsync(1, "ip address add 127.0.0.1/8 dev lo");
    }

    private async Task<ServerProcess> StartMemberAsync(
        string host,
        string[] flags,
        IReadOnlyDictionary<string, string>? environment = null
    )
    {
        var member = _room.Start(
            1,
            Checkout.Server,
            [
                "--data-dir=data",
                $"--listen-client-urls=http://{host}:2379",
                $"--advertise-client-urls=http://{host}:2379",
                $"--listen-peer-urls=http://{host}:2380",
                $"--listen-metrics-urls=http://{host}:2381",
                .. flags,
            ],
            environment
        );
        await member.UntilReadyAsync();
        return member;
    }

    private async Task<string> FamiliesAtAsync(int port) =>
        (
            await _room.ShellAsync(
                1,
                $"! (: <>/dev/tcp/127.0.0.1/{port}) || printf '4 '; ! (: <>/dev/tcp/::1/{port}) || printf 6"
            )
        ).Trim();
}
