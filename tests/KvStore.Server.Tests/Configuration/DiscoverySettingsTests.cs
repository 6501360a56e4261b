namespace KvStore.Server.Tests;

public sealed class DiscoverySettingsTests
{
    [Fact]
    public void Times_AreThoseOfTheFlags()
    {
        var settings = Read(
            "--discovery-dial-timeout=3s",
            "--discovery-request-timeout=7s",
            "--discovery-keepalive-time=11s",
            "--discovery-keepalive-timeout=13s"
        )!;

        (
            settings.DialTimeout.TotalSeconds,
            settings.RequestTimeout.TotalSeconds,
            settings.KeepAliveTime.TotalSeconds,
            settings.KeepAliveTimeout.TotalSeconds
        )
            .Should()
            .Be((3, 7, 11, 13));
    }

    [Fact]
    public void Certificate_WithoutItsKey_IsRefused() =>
        Invoking(() => Read("--discovery-cert=a.crt"))
            .Should()
            .ThrowExactly<ConfigurationException>()
            .Which.Message.Should()
            .Be("--discovery-cert and --discovery-key must be set together");

    [Fact]
    public void NoEndpoint_IsNoDiscovery() =>
        DiscoverySettings
            .Read(
                Settings.Join(ServerCommandLine.Read(["--discovery-dial-timeout=3s"]), new Dictionary<string, string>())
            )
            .Should()
            .BeNull();

    private static DiscoverySettings? Read(params string[] arguments) =>
        DiscoverySettings.Read(
            Settings.Join(
                ServerCommandLine.Read(["--discovery-token=t", "--discovery-endpoints=127.0.0.1:1", .. arguments]),
                new Dictionary<string, string>()
            )
        );
}
