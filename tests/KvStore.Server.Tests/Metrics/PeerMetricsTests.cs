using KvStore.Api;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class PeerMetricsTests
{
    /// <summary>
    /// etcd counts a member among its own known peers, and shows removed members as 0. So a single member has the
    /// series too.
    /// </summary>
    [Fact]
    public void KnownPeers_OfASingleMember_AreItselfAndThoseThatWereRemoved()
    {
        var status = new NodeStatus
        {
            Cluster = new ClusterId(0xC),
            Self = new MemberId(0xA),
            Members =
            [
                new StateMachine.Member
                {
                    Id = new MemberId(0xA),
                    Name = "a",
                    PeerUrls = ["http://a:2380"],
                    ClientUrls = ["http://a:2379"],
                },
            ],
            RemovedMembers = [new MemberId(0xB)],
        };
        var text = new PrometheusText();
        new PeerMetrics().WriteTo(text, status, []);
        text.ToString()
            .Split('\n')
            .Where(line => line.StartsWith("etcd_network_known_peers{", StringComparison.Ordinal))
            .Should()
            .Equal(
                "etcd_network_known_peers{Local=\"a\",Remote=\"a\"} 1",
                "etcd_network_known_peers{Local=\"a\",Remote=\"b\"} 0"
            );
    }

    [Fact]
    public async Task Scrape_WhilePeersAppear_DoesNotFail()
    {
        const int peers = 100;
        var status = new NodeStatus { Cluster = new ClusterId(0xC), Self = new MemberId(0xA) };
        var metrics = new PeerMetrics();
        var adding = Task.Run(() =>
        {
            for (var round = 0; round < 2000; round++)
            {
                Volatile.Write(ref metrics, new PeerMetrics());
                for (var peer = 1UL; peer <= peers; peer++)
                    metrics.OnDisconnected(new MemberId(peer), default);
                metrics.OnRoundTrip(new MemberId(1), TimeSpan.Zero);
            }
        });
        for (var scrape = 0; scrape < 20_000 && !adding.IsCompleted; scrape++)
            Volatile.Read(ref metrics).WriteTo(new PrometheusText(), status, []);
        await adding;

        var text = new PrometheusText();
        metrics.WriteTo(text, status, []);
        text.ToString()
            .Split('\n')
            .Count(line => line.StartsWith("etcd_network_disconnected_peers_total{", StringComparison.Ordinal))
            .Should()
            .Be(peers);
    }
}
