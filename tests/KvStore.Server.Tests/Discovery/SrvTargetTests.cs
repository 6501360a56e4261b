using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A DNS zone can contain anything, so records without a usable address are skipped.</summary>
public sealed class SrvTargetTests
{
    /// <summary>An empty target says that there is no such service (RFC 2782).</summary>
    [Theory]
    [InlineData("http://127.0.0.1:2380", "127.0.0.1")]
    [InlineData("http://0.0.0.0:2380", "0.0.0.0")]
    public async Task Record_ThatCannotBeDialled_IsNoMember(string advertised, string own)
    {
        using var names = new NameServer();
        names.Add(
            "_etcd-server._tcp.example.com",
            ("", 2380),
            ("a b", 2380),
            ("a,b", 2380),
            ("127.0.0.2", 0),
            (own, 2380)
        );
        var options = ServerOptionsReader.Read(
            Settings.Join(
                ServerCommandLine.Read([
                    "--name=m1",
                    "--discovery-srv=example.com",
                    "--initial-advertise-peer-urls=" + advertised,
                ]),
                new Dictionary<string, string>()
            )
        );
        var cluster = await new SrvDiscovery(
            new DnsServiceLookup([names.Endpoint]),
            NullLogger.Instance,
            TimeProvider.System
        )
            .FindAsync(options, options.DiscoveryDomain!, CancellationToken.None)
            .WaitAsync(TimeSpan.FromSeconds(20));
        cluster.Should().ContainSingle().Which.Value.Should().Equal(advertised);
    }
}
