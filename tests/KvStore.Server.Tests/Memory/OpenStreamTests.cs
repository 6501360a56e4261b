using System.Globalization;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>Tests the memory that a connection holds while none of its calls is running.</summary>
[Trait("Tier", "e2e")]
public sealed class OpenStreamTests
{
    /// <summary>
    /// Kestrel keeps each unfinished stream for five seconds, and 4,000 such streams need more memory than the heap
    /// has.
    /// </summary>
    [Fact]
    public async Task StreamsThatTheClientNeverEnds_CountAgainstItsMemory()
    {
        using var cluster = await StartAsync([64]);
        using var wire = await Http2Wire.ConnectAsync(cluster.Members[0].ClientPort);
        var streams = Enumerable
            .Range(0, 4000)
            .SelectMany(static call => Http2Wire.Headers((2 * call) + 1, Http2Wire.Head("/etcdserverpb.KV/Unknown")));

        var reading = wire.DrainAsync();
        await wire.SendAsync([.. Http2Wire.Hello, .. streams], TestContext.Current.CancellationToken);

        await reading.WaitAsync(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
        await EventuallyAsync(() => PutAsync(cluster.OpenChannel(0), "k", Bytes("v")));
        cluster.Members[0].Process.Errors.Should().Contain("not enough memory for all clients");
        cluster.AssertAllLive();
    }

    [Fact]
    public async Task ClientThatReadsNothing_FillsOnlyASmallBufferOfTheKernel()
    {
        using var cluster = await StartAsync([128]);
        var channel = cluster.OpenChannel(0);
        var port = cluster.Members[0].ClientPort;
        await PutAsync(channel, "key", Noise(60_000));
        using var wire = await Http2Wire.ConnectAsync(port);
        // Send only 25 calls, whose responses fit into the memory that one connection may use. If some calls had to
        // wait for memory, the member would end the stalled calls after five seconds.
        var calls = Enumerable
            .Range(0, 25)
            .SelectMany(static call => Http2Wire.Call((2 * call) + 1, FloodedMember.Range, FloodedMember.RangeOfKey));

        await wire.SendAsync([.. Http2Wire.Hello, .. calls], TestContext.Current.CancellationToken);

        // The socket's send buffer counts as full once it has not grown during 50 other calls.
        var unsent = 0L;
        var same = 0;
        for (var turn = 0; same < 50 && turn < 10_000; turn++)
        {
            await PutAsync(channel, "other", Bytes("v"));
            var now = UnsentBytes(port);
            same = now == unsent && now > 10_000 ? same + 1 : 0;
            unsent = now;
        }

        unsent.Should().BeInRange(10_000, 128 << 10);
    }

    private static long UnsentBytes(int port) =>
        File.ReadLines("/proc/net/tcp")
            .Concat(File.ReadLines("/proc/net/tcp6"))
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(columns => columns[1].EndsWith(FormattableString.Invariant($":{port:X4}"), StringComparison.Ordinal))
            .Max(static columns =>
                long.Parse(columns[4].Split(':')[0], NumberStyles.HexNumber, CultureInfo.InvariantCulture)
            );
}
