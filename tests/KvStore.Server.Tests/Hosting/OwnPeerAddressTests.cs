namespace KvStore.Server.Tests;

/// <summary>The feature gate SetMemberLocalAddr, with the cases of etcd's own test.</summary>
public sealed class OwnPeerAddressTests
{
    [Theory]
    [InlineData(null, "http://localhost:2380")]
    [InlineData(null, "http://0.0.0.0:2380")]
    [InlineData(null, "http://[::]:2380", "http://127.0.0.1:2380", "http://[::1]:2380")]
    [InlineData("192.168.100.110", "http://192.168.100.110:2380")]
    [InlineData(
        "192.168.100.110",
        "https://member.example:2380",
        "https://192.168.100.110:2380",
        "https://[2001:db8::1]:2380"
    )]
    [InlineData("2001:db8::1", "https://[2001:db8::1]:2380", "https://192.168.100.110:2380")]
    public void Address_IsTheFirstThatOthersCanReach(string? expected, params string[] advertised) =>
        (OwnPeerAddress.Of(advertised)?.ToString()).Should().Be(expected);

    [Theory]
    [InlineData("--feature-gates=SetMemberLocalAddr=true")]
    [InlineData("--experimental-set-member-localaddr")]
    [InlineData("--set-member-localaddr")]
    public void Gate_IsOnByEachOfItsNames(string flag)
    {
        var settings = Settings.Join(ServerCommandLine.Read([flag]), new Dictionary<string, string>());
        settings.Gates.IsEnabled("SetMemberLocalAddr").Should().BeTrue();
        settings.Warnings.Should().NotContain(warning => warning.Contains("has no effect", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("true", "192.0.2.1")]
    [InlineData("false", null)]
    public void Gate_DecidesTheAddressOfThePeerTransport(string gate, string? expected)
    {
        var line = ServerCommandLine.Read([
            "--set-member-localaddr=" + gate,
            "--initial-advertise-peer-urls=http://192.0.2.1:2380",
            "--initial-cluster=default=http://192.0.2.1:2380",
        ]);
        var options = ServerOptionsReader.Read(Settings.Join(line, new Dictionary<string, string>()));
        (PeerEndpoint.TransportOptions(options, cluster: default, self: default).LocalAddress?.ToString())
            .Should()
            .Be(expected);
    }
}
