using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>A peer whose address accepts connections, and answers late or never.</summary>
public sealed class SlowPeerTests : IDisposable
{
    private static readonly MemberId _peer = new(2);

    private readonly TcpListener _slow = new(IPAddress.Loopback, 0);
    private readonly TaskCompletionSource _connected = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public SlowPeerTests() => _slow.Start();

    private string SlowUrl => $"http://{_slow.LocalEndpoint}";

    public void Dispose() => _slow.Dispose();

    [Fact]
    public async Task Stream_ThatIsAcceptedLate_IsReportedMeanwhile_AndThenUsed()
    {
        await using var member = await StartAsync(SlowUrl);
        using var first = await _slow.AcceptSocketAsync().WaitAsync(Timeouts.Usual);
        var stalled = await member.Log.FirstAsync(
            "i/o timeout: the server's first answer takes too long",
            Timeouts.Usual
        );
        stalled.Message.Should().Be("failed to reach the peer URL");

        await first.SendAsync(
            Encoding.ASCII.GetBytes(
                $"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: {PeerMethods.StreamProtocol}\r\n\r\n"
            )
        );

        await Awaiting(() => _connected.Task.WaitAsync(Timeouts.Usual)).Should().NotThrowAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Peer_WhoseAddressStalls_IsReachedAtItsOtherUrl_OrCallsBack(bool hasOtherUrl)
    {
        await using var peer = await Member.StartAsync(_peer.Value);
        peer.Start();
        await using var member = await StartAsync(hasOtherUrl ? [SlowUrl, .. peer.Urls] : [SlowUrl]);
        peer.Meet(member);

        await member.SendUntilTakenAsync(peer, PeerChannel.Log, [7]).WaitAsync(Timeouts.Usual);

        (await peer.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Usual)).Frame.Should().Equal(7);
    }

    private async Task<Member> StartAsync(params string[] urls)
    {
        var events = new PeerEvents { OnConnected = (_, _) => _connected.TrySetResult() };
        var member = await Member.StartAsync(1, events, options =>
            options with
            {
                ConnectTimeout = TimeSpan.FromHours(1),
                RedialAfter = TimeSpan.FromMilliseconds(100),
                ProbeInterval = TimeSpan.FromHours(1),
            }
        );
        member.Network.SetPeer(_peer, urls);
        member.Start();
        return member;
    }
}
