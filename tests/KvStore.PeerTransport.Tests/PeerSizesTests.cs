using KvStore.Platform;
using KvStore.Testing;

namespace KvStore.PeerTransport.Tests;

/// <summary>
/// Tests size limits between peers: releases accept different frame sizes, and a leader's answer to a peer may be as
/// large as an answer to a client.
/// </summary>
public sealed class PeerSizesTests
{
    [Fact]
    public async Task Member_SaysWhatItTakes_LargerFramesAreNotSent()
    {
        const int said = RequestSizes.FormerFrameBytesMax + 100;
        await using var small = await Member.StartAsync(1, change: static options =>
            options with
            {
                FrameBytesMax = said,
            }
        );
        await using var other = await Member.StartAsync(2);
        other.Network.FrameBytesMax(small.Id).Should().Be(RequestSizes.FrameBytesMax);
        small.Meet(other);
        other.Meet(small);
        small.Start();
        other.Start();
        await small.SendUntilTakenAsync(other, PeerChannel.Log, [1]).WaitAsync(Timeouts.Shortest);
        await other.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shortest);
        other.Network.FrameBytesMax(small.Id).Should().Be(said);
        await other.SendUntilTakenAsync(small, PeerChannel.Log, [2]).WaitAsync(Timeouts.Shortest);
        other.Network.TrySend(small.Id, PeerChannel.Log, new byte[said + 1]).Should().BeFalse();
        (await small.Inbox.NextAsync(PeerChannel.Log).AsTask().WaitAsync(Timeouts.Shortest)).Frame.Should().Equal(2);
    }

    [Theory]
    [InlineData(null, RequestSizes.FormerFrameBytesMax)]
    [InlineData("-1", RequestSizes.FormerFrameBytesMax)]
    [InlineData("99999999999", RequestSizes.FormerFrameBytesMax)]
    [InlineData("0", RequestSizes.FormerFrameBytesMax)]
    [InlineData("20000000", 20_000_000)]
    public void Handshake_WithoutASize_IsOfAFormerMember(string? header, int expected)
    {
        var headers = new Dictionary<string, string?>
        {
            ["kv-version"] = "2",
            ["kv-cluster"] = "c1",
            ["kv-from"] = "1",
            ["kv-to"] = "2",
            ["kv-frame-bytes"] = header,
        };
        PeerHandshake.Read(name => headers.GetValueOrDefault(name))!.FrameBytesMax.Should().Be(expected);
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
