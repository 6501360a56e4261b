using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>Tests size limits between peers: a leader's answer may be as large as an answer to a client.</summary>
public sealed class PeerSizesTests
{
    /// <summary>A member of 0.2.2174 would otherwise refuse requests above 16 MiB.</summary>
    [Fact]
    public void Handshake_AnnouncesTheLargestFrame()
    {
        var options = new PeerTransportOptions { Cluster = Member.Cluster, Self = new(1) };
        PeerHandshake
            .Ours(options, to: new(2))
            .ToMetadata()["kv-frame-bytes"]
            .Should()
            .Be($"{RequestSizes.FrameBytesMax}");
    }

    [Fact]
    public async Task Answer_LargerThanAnyQuestion_Arrives()
    {
        await using var pair = await Pair.StartAsync();
        var answer = new byte[3 * pair.B.Network.Options.CallBytesMax];
        pair.B.Network.Handle("keys", (_, _, _) => ValueTask.FromResult<ReadOnlyMemory<byte>>(answer));
        (await pair.A.Network.CallAsync(pair.B.Id, "keys", default, Timeouts.Shortest))
            .Length.Should()
            .Be(answer.Length);
    }
}
