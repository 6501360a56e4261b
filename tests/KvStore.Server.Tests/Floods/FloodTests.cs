using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Hostile clients against a real process, on thirty connections at once. Goal: an honest client beside them is
/// answered all the time, memory and processor time stay within a bound, and when the flood is over the processor is
/// idle again. The cost of each flood is printed.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class FloodTests(ITestOutputHelper output, SharedFloodedMember shared)
    : IClassFixture<SharedFloodedMember>
{
    private const int Connections = 30;

    /// <summary>The size of one write on a connection.</summary>
    private const int PartBytes = 16 * 1024;

    /// <summary>
    /// How much a flood of HTTP/2 frames may add to a warmed-up member's memory. The costliest floods took 350 MiB:
    /// reset streams (mostly uncollected garbage) and unread responses. With the stream limit as the server's only
    /// defence, reset streams took 940 MiB.
    /// </summary>
    private const long GrownBytesMax = 512L << 20;

    /// <summary>
    /// How much a member's memory may grow under a flood of frames that it should simply drop. The measured growth was
    /// 62 MiB. This limit detects a leak of 350 bytes per frame.
    /// </summary>
    private const long GrownBytesOfDroppedMax = 150L << 20;

    /// <summary>The most processor time that an idle server may use in a quarter of a second.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromMilliseconds(100);

    /// <summary>The call timeout of etcd's clients.</summary>
    private static readonly TimeSpan _slowestCallMax = TimeSpan.FromSeconds(5);

    public static TheoryData<string> Names => [.. Floods.All.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Flood_IsOutlived(string name)
    {
        var flood = Floods.All[name];
        using var own = flood.Fills ? await FloodedMember.StartAsync() : null;
        var member = own ?? shared.Member;
        await PutLargeAsync(member);
        var wires = new List<Http2Wire?>();
        var toll = await member.MeasureAsync(output, name, async () =>
        {
            var results = await Task.WhenAll(
                Enumerable
                    .Range(0, Connections)
                    .Select(_ => Task.Run(() => FloodAsync(member.Server.ClientPort, flood)))
            );
            wires.AddRange(results.Select(result => result.Last));
            return results.Sum(result => result.Sent);
        });
        foreach (var wire in wires)
            wire?.Dispose();
        toll.GrownBytes.Should().BeInRange(long.MinValue, flood.Fills ? GrownBytesMax : GrownBytesOfDroppedMax);
        toll.MicrosPerFrame.Should().BeInRange(0, flood.MicrosPerFrameMax);
        toll.SlowestCall.Should().BeGreaterThanOrEqualTo(TimeSpan.Zero).And.BeLessThanOrEqualTo(_slowestCallMax);
        toll.Calls.Should().BeGreaterThan(0);
        await AssertIdleAsync(member);
    }

    /// <summary>
    /// Sends a flood's frames, and reconnects whenever the server closes the connection. Answers are read and dropped.
    /// The last connection is returned open.
    /// </summary>
    private static async Task<(long Sent, Http2Wire? Last)> FloodAsync(int port, Flood flood)
    {
        var sent = 0;
        Http2Wire? wire = null;
        for (var attempts = 0; sent < flood.Frames && attempts < flood.Frames; attempts++)
        {
            wire?.Dispose();
            wire = await Http2Wire.TryConnectAsync(port);
            if (wire is null)
                continue;
            _ = wire.DrainAsync();
            var isHeard = await wire.SendAsync(Http2Wire.Hello);
            var part = new MemoryStream();
            for (var turn = 0; isHeard && sent < flood.Frames; turn++, sent++)
            {
                part.Write(flood.Say(turn));
                if (part.Length < PartBytes && sent < flood.Frames - 1)
                    continue;
                isHeard = await wire.SendAsync(part.ToArray());
                part.SetLength(0);
            }
        }

        return (sent, wire);
    }

    private static async Task PutLargeAsync(FloodedMember member)
    {
        using var wire = await Http2Wire.ConnectAsync(member.Server.ClientPort);
        var put = new PutRequest
        {
            Key = FloodedMember.Bytes("large"),
            Value = ByteString.CopyFrom(new byte[16_000]),
        }.ToByteArray();
        await wire.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, FloodedMember.Put, put)]);
        await wire.UntilAnsweredAsync(1);
    }

    /// <summary>
    /// Asserts that the flood left no work behind: the server must soon be almost idle for a quarter of a second.
    /// </summary>
    private async Task AssertIdleAsync(FloodedMember member)
    {
        using var quarter = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        var used = TimeSpan.MaxValue;
        for (var i = 0; i < 40 && used > _idleMax; i++)
        {
            var before = member.Figures.Processor;
            await quarter.WaitForNextTickAsync();
            used = member.Figures.Processor - before;
        }

        output.WriteLine(
            $"afterwards {used.TotalMilliseconds:0} ms of processor in a quarter of a second, {member.Figures.Descriptors} descriptors, {member.Figures.ResidentBytes >> 20} MiB"
        );
        used.Should().BeGreaterThanOrEqualTo(TimeSpan.Zero).And.BeLessThanOrEqualTo(_idleMax);
    }
}
