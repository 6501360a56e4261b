using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>
/// A stored member list or a peer's handshake may contain any address. If an address cannot be dialled, the member is
/// only logged and reported as unreachable.
/// </summary>
public sealed class PeerAddressTests
{
    private static readonly MemberId _lost = new(7);

    [Theory]
    [InlineData("http://:2380")]
    [InlineData("http://a,b:2380")]
    public async Task StoredUrl_ThatCannotBeDialled_MakesTheMemberUnreachable(string url)
    {
        await using var a = await Member.StartAsync(1);
        await using var b = await Member.StartAsync(_lost.Value);
        a.Network.SetPeer(_lost, [url]);
        a.Start();
        b.Start();
        var line = await a.Log.FirstAsync("failed to reach the peer URL", Timeouts.Shortest);
        line["remote-member-id"].Should().Be(_lost.ToString());
        line["error"].As<string>().Should().Contain($"URL address does not have the form \"host:port\": {url}");
        (await a.Inbox.Unreachable.ReadAsync().AsTask().WaitAsync(Timeouts.Shortest)).Should().Be(_lost);

        // Gives the unreachable member a valid address, as an operator would.
        a.Meet(b);
        await a.SendUntilTakenAsync(b, PeerChannel.Log, [1]).WaitAsync(Timeouts.Shortest);
        (await b.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shortest))
            .Frame.Should()
            .Equal(new byte[] { 1 });
    }

    [Fact]
    public async Task Handshake_WithAddressesThatCannotBeDialled_IsAccepted()
    {
        await using var a = await Member.StartAsync(1, change: static options =>
            options with
            {
                SelfUrls = ["http://:2380", "unix:///tmp/é"],
            }
        );
        await using var b = await Member.StartAsync(2);
        a.Meet(b);
        a.Start();
        b.Start();
        await a.SendUntilTakenAsync(b, PeerChannel.Log, [1]).WaitAsync(Timeouts.Shortest);
        (
            (await b.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shortest)) is var (from, frame)
                ? (from, frame.Length)
                : default
        )
            .Should()
            .Be((a.Id, 1));
    }

    /// <summary>
    /// The transports are not started, because they would dial the random addresses that happen to be valid.
    /// </summary>
    [Fact]
    public async Task OddAddresses_StoredOrInAHandshake_EndNothing()
    {
        var chance = new Prng(3);
        var options = new PeerTransportOptions { Cluster = new ClusterId(0xC1), Self = new MemberId(1) };
        for (var round = 0; round < 20; round++)
        {
            await using var network = new PeerNetwork(options);
            for (var id = 2UL; id < 12; id++)
            {
                var urls = Enumerable.Range(0, 1 + chance.Below(3)).Select(_ => OddUrls.Next(chance)).ToArray();
                var member = new MemberId(id);
                if (chance.Chance(1, 2))
                    network.SetPeer(member, urls);
                else
                    network.OnHandshake(HandshakeOf(member, string.Join(',', urls)));
                network.TrySend(member, PeerChannel.Log, new byte[1]);
                if (chance.Chance(1, 4))
                    network.RemovePeer(member);
            }
        }
    }

    [Fact]
    public async Task ThousandsOfAddresses_CostNoMoreThanAFew()
    {
        await using var network = new PeerNetwork(
            new PeerTransportOptions { Cluster = new ClusterId(0xC1), Self = new MemberId(1) }
        );
        string[] urls = [.. Enumerable.Range(1, 20_000).Select(static port => $"http://127.0.0.1:{port}")];
        network.SetPeer(new MemberId(2), ["http://127.0.0.1:1"]);
        var before = GC.GetAllocatedBytesForCurrentThread();
        network.SetPeer(_lost, urls);
        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeInRange(0, 4 * 1024 * 1024);
    }

    private static PeerHandshake HandshakeOf(MemberId from, string urls)
    {
        var headers = new Dictionary<string, string?>
        {
            ["kv-version"] = "2",
            ["kv-cluster"] = "c1",
            ["kv-from"] = from.ToString(),
            ["kv-to"] = "1",
            ["kv-urls"] = urls,
        };
        return PeerHandshake.Read(name => headers.GetValueOrDefault(name))!;
    }
}
