using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using KvStore.Grpc.Client;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// MemberUrl accepts the URLs that etcd accepts and that can be dialled. It refuses other URLs with etcd's error texts.
/// </summary>
public sealed class MemberUrlTests
{
    [Fact]
    public void Url_IsAcceptedOrRefusedAsByEtcd()
    {
        foreach (
            var line in File.ReadLines(Path.Combine(Checkout.Root, "tests/KvStore.Grpc.Tests/Addresses/etcd-urls.txt"))
                .Where(static line => line[0] != '#')
        )
        {
            var url = JsonSerializer.Deserialize<string>(line.Split('\t')[0])!;
            var expected = line.Split('\t', 2)[1];
            if (expected == "cannot be dialled")
            {
                expected = url.StartsWith("unix", StringComparison.Ordinal)
                    ? $"URL must have the path of a socket, of at most 107 bytes: {url}"
                    : $"URL address does not have the form \"host:port\": {url}";
            }

            (url, MemberUrl.TryRead(url, out _, out var problem) ? "ok" : problem).Should().Be((url, expected));
        }
    }

    [Theory]
    [InlineData(" HTTP://Etcd-1:2380 ", "http://Etcd-1:2380", "etcd-1")]
    [InlineData("http://[::1]:2380", "http://[::1]:2380", "::1")]
    [InlineData("http://[fe80::1%25eth0]:2380", "http://[fe80::1%25eth0]:2380", "fe80::1%eth0")]
    [InlineData("http://exämple:2380", "http://ex%C3%A4mple:2380", "xn--exmple-cua")]
    [InlineData("unixs:///tmp/é", "unixs:///tmp/é", "/tmp/é")]
    [InlineData("unix://localhost:m10", "unix://localhost:m10", "localhost:m10")]
    public void Url_IsWrittenDownAsByEtcd(string given, string written, string host)
    {
        Assert.True(MemberUrl.TryRead(given, out var url, out _));
        (url.Text, url.Host).Should().Be((written, host));
    }

    /// <summary>
    /// A member may listen at a URL that peers cannot dial, and a single-member cluster may advertise that URL.
    /// </summary>
    [Theory]
    [InlineData("http://:2380", "")]
    [InlineData("http://127.0.0.1:0", "127.0.0.1")]
    [InlineData("http://::1:2380", "::1")]
    public void Url_ThatOthersCannotDial_MayBeAMembersOwn(string text, string host)
    {
        MemberUrl.TryRead(text, out _, out _).Should().BeFalse();
        Assert.True(MemberUrl.TryReadOwn(text, out var url, out var problem));
        (url.Host, problem).Should().Be((host, $"URL address does not have the form \"host:port\": {text}"));
    }

    /// <summary>
    /// Each random URL is either refused, or yields an address that .NET accepts. The test dials nothing.
    /// </summary>
    [Fact]
    public void OddUrl_IsRefusedOrCanBeDialled()
    {
        var chance = new Prng(2380);
        var accepted = 0;
        for (var i = 0; i < 5_000; i++)
        {
            var text = OddUrls.Next(chance);
            var isRead = MemberUrl.TryRead(text, out var url, out _);
            var name = EndpointName.OfMember(text);
            (text, name.Problem is null).Should().Be((text, isRead));
            if (!isRead)
                continue;
            accepted++;
            AssertCanBeDialled(name);
            MemberUrl.TryRead(url!.Text, out var again, out _).Should().BeTrue(text);
            again.Should().Be(url);
            (url.IsSocket || url.Text.All(static c => c is >= ' ' and <= '~')).Should().BeTrue(text);
        }

        accepted.Should().BeInRange(250, 4_750);
    }

    /// <summary>
    /// Tries all short names of letters, digits and punctuation, because .NET's types disagree about which unusual
    /// names are valid.
    /// </summary>
    [Fact]
    public void ShortHostName_IsRefusedOrCanBeDialled()
    {
        const string letters = "a1-_.";
        const int lengthMax = 6;
        var accepted = 0;
        for (var number = 0; number < Math.Pow(letters.Length, lengthMax); number++)
        {
            var name = "";
            for (var rest = number; rest > 0; rest /= letters.Length)
                name += letters[rest % letters.Length];
            accepted += EndpointName.OfMember($"http://{name}:2380").Problem is null ? 1 : 0;
        }

        accepted.Should().BeInRange(5_000, 15_000);
    }

    /// <summary>Unlike a member's URL, a client's endpoint may omit the scheme and the port.</summary>
    [Fact]
    public void OddEndpoint_IsRefusedInOneLineOrCanBeDialled()
    {
        var chance = new Prng(2379);
        var accepted = 0;
        for (var i = 0; i < 5_000; i++)
        {
            var text = OddUrls.Next(chance);
            text = chance.Chance(1, 2)
                ? text
                : text[(text.IndexOf("://", StringComparison.Ordinal) is >= 0 and var at ? at + 3 : 0)..];
            try
            {
                AssertCanBeDialled(EndpointName.Parse(text));
                accepted++;
            }
            catch (ArgumentException refusal)
            {
                refusal.Message.Should().StartWith("endpoint ");
            }
        }

        accepted.Should().BeInRange(250, 4_750);
    }

    /// <summary>As in Go, an empty host and the wildcard addresses mean this machine.</summary>
    [Theory]
    [InlineData("http://0.0.0.0:7", "127.0.0.1:7")]
    [InlineData("0.0.0.0:7", "127.0.0.1:7")]
    [InlineData(":7", "Unspecified/localhost:7")]
    [InlineData("http://:7", "Unspecified/localhost:7")]
    public void Endpoint_AtAnyAddress_IsDialledAtTheLoopbackOfItsFamily(string endpoint, string dialled) =>
        EndpointName.Parse(endpoint).ToDial().ToString().Should().Be(dialled);

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("::1")]
    public async Task Endpoint_AtTheAnyAddressOfIpv6_ReachesTheLoopbackOfEitherFamily(string loopback)
    {
        var address = IPAddress.Parse(loopback);
        Assert.SkipWhen(address.AddressFamily == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6, "needs IPv6");
        using var listener = new TcpListener(address, FreePorts.Take(1)[0]);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;

        using var socket = await AddressRace.ConnectAsync(
            EndpointName.Parse($"[::]:{port}").ToDial(),
            static () => new Socket(SocketType.Stream, ProtocolType.Tcp),
            new DialAttempt(target: 0, TimeProvider.System),
            new GrpcChannelOptions(),
            CancellationToken.None
        );

        using var accepted = await listener.AcceptSocketAsync().WaitAsync(Timeouts.Usual);
        ((IPEndPoint)accepted.RemoteEndPoint!).Port.Should().Be(((IPEndPoint)socket.LocalEndPoint!).Port);
    }

    private static void AssertCanBeDialled(EndpointName name)
    {
        name.Address.IsAbsoluteUri.Should().BeTrue();
        switch (name.ToDial())
        {
            case IPEndPoint ip:
                (ip.Address.Equals(IPAddress.Any) || ip.Port == 0).Should().BeFalse(name.Text);
                break;
            case DnsEndPoint dns:
                // The host name must be ASCII and have 1 to 254 characters. For other names, .NET's DNS look-up may
                // throw an unexpected type of exception.
                (dns.Host.Length is > 0 and <= 254 && dns.Port > 0 && dns.Host.All(char.IsAscii))
                    .Should()
                    .BeTrue(name.Text);
                break;
            default:
                name.ToDial().Should().BeOfType<UnixDomainSocketEndPoint>();
                break;
        }
    }
}
