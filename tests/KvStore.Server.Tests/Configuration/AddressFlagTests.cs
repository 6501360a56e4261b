using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that an invalid address in a flag stops the start with a one-line error, before anything is written.
/// </summary>
public sealed class AddressFlagTests
{
    private const string NoForm = "URL address does not have the form \"host:port\": ";

    [Theory]
    [InlineData("http://:2380", NoForm + "http://:2380")]
    [InlineData("http://::1:2380", NoForm + "http://::1:2380")]
    [InlineData("http://etcd-3..svc:2380", NoForm + "http://etcd-3..svc:2380")]
    [InlineData("http://b", NoForm + "http://b")]
    [InlineData("b:2380", "URL scheme must be http, https, unix, or unixs: b:2380")]
    [InlineData("http://b:x", "parse \"http://b:x\": invalid port \":x\" after host")]
    [InlineData("http://b:1/x", "URL must not contain a path: http://b:1/x")]
    public void OtherMember_ThatCannotBeDialled_IsRefusedInEtcdsWords(string url, string message)
    {
        var refusal = Invoking(() => Read($"--initial-cluster=default=http://localhost:2380,b={url}"))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        refusal.Message.Should().Be("--initial-cluster: " + message);
    }

    [Theory]
    [InlineData("http://0.0.0.0:2381", "http://0.0.0.0:2381")]
    [InlineData("http://[::1]:2381/", "http://[::1]:2381")]
    [InlineData("HTTP://etcd_1:2381", "http://etcd_1:2381")]
    public void OtherMember_AtAnAddressThatEtcdTakes_IsTaken(string url, string written) =>
        Read($"--initial-cluster=default=http://localhost:2380,b={url}").InitialCluster["b"].Should().Equal(written);

    /// <summary>etcd also starts with these URLs, and no peer ever dials a single member.</summary>
    [Theory]
    [InlineData("http://:2380")]
    [InlineData("http://localhost:0")]
    public void Self_ThatOthersCannotDial_IsTakenWithAWarning(string url)
    {
        var options = Read("--initial-advertise-peer-urls=" + url, "--initial-cluster=default=" + url);
        options.InitialCluster["default"].Should().Equal(url);
        options
            .Warnings.Should()
            .Equal($"--initial-advertise-peer-urls: other machines cannot reach {url}: {NoForm}{url}");
    }

    [Fact]
    public void DiscoveryService_ThatCannotBeDialled_IsRefused()
    {
        var refusal = Invoking(() => Read("--discovery-endpoints=http://a..b:2379", "--discovery-token=t"))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which;
        refusal.Message.Should().Be("--discovery-endpoints: endpoint \"http://a..b:2379\" is not a host with a port");
    }

    [Fact]
    public void ListenersSocket_WithAPathTooLongForTheSystem_IsRefused()
    {
        var longest = "unix://" + new string('a', 107);
        ServerUrl.Parse("listen-client-urls", longest).SocketPath.Should().HaveLength(107);

        var parsing = Invoking(() => ServerUrl.Parse("listen-client-urls", longest + "a"));

        parsing.Should().ThrowExactly<ConfigurationException>().WithMessage("*listen-client-urls*");
    }

    [Fact]
    public void OddAddress_IsTakenOrRefusedInOneLine()
    {
        string[] flags =
        [
            "initial-advertise-peer-urls",
            "advertise-client-urls",
            "listen-peer-urls",
            "listen-client-urls",
            "listen-metrics-urls",
            "initial-cluster",
        ];
        var chance = new Prng(4);
        var refused = 0;
        for (var i = 0; i < 1_000; i++)
        {
            var flag = flags[chance.Below(flags.Length)];
            try
            {
                Read(
                    $"--{flag}={(flag == "initial-cluster" ? "default=http://localhost:2380,b=" : "")}{OddUrls.Next(chance)}"
                );
            }
            catch (ConfigurationException)
            {
                refused++;
            }
        }

        refused.Should().BeInRange(200, 999);
    }

    private static ServerOptions Read(params string[] arguments) =>
        ServerOptionsReader.Read(Settings.Join(ServerCommandLine.Read(arguments), new Dictionary<string, string>()));
}
