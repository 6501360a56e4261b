using System.Diagnostics;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Connects ten thousand clients, as in a large fleet. Each makes one call and stays connected, and a thousand watch.
/// All must be answered, each connection must cost little memory, and that memory must be released afterwards.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "e2e")]
public sealed class ManyConnectionsTests(ITestOutputHelper output)
{
    private const int Watchers = 1000;
    private const int AtOnce = 100;

    /// <summary>
    /// The file descriptors that the test's process and the member need besides those for client connections.
    /// </summary>
    private const int OtherDescriptors = 2500;

    /// <summary>
    /// The memory limit for a connection with its HTTP/2 state. Measured: 30 to 40 KiB resident, with windows and
    /// buffers allocated on demand. The limit is twice that, because the timing of garbage collection varies.
    /// </summary>
    private const long BytesPerConnection = 80 * 1024;

    [Fact]
    public async Task TenThousand_EachIsAnswered_WatchersHear_AndMemoryComesBack()
    {
        using var member = await FloodedMember.StartAsync();
        var before = member.Figures;
        var wires = new Http2Wire[Math.Min(10_000, ProcessFigures.DescriptorLimit - OtherDescriptors)];
        var slowest = await OpenAsync(member, wires);
        await WatchAsync(wires);
        var open = member.Figures;
        output.WriteLine(
            $"{wires.Length} connections: {before.ResidentBytes >> 20} MiB before, {open.ResidentBytes >> 20} MiB open, "
                + $"{(open.ResidentBytes - before.ResidentBytes) / wires.Length} bytes each; {(open.Processor - before.Processor).TotalSeconds:0.0} s of processor; slowest first answer {slowest.TotalMilliseconds:0} ms"
        );
        open.Descriptors.Should().BeGreaterThanOrEqualTo(wires.Length, $"{open.Descriptors} descriptors");
        (open.ResidentBytes - before.ResidentBytes).Should().BeInRange(0, wires.Length * BytesPerConnection);
        slowest.Should().BeGreaterThanOrEqualTo(TimeSpan.Zero).And.BeLessThanOrEqualTo(TimeSpan.FromSeconds(5));

        // One put reaches a thousand watchers.
        var put = Stopwatch.StartNew();
        await wires[^1]
            .SendAsync(
                Http2Wire.Call(
                    3,
                    FloodedMember.Put,
                    new PutRequest
                    {
                        Key = FloodedMember.Bytes("key"),
                        Value = FloodedMember.Bytes("new"),
                    }.ToByteArray()
                )
            );
        await wires[^1].UntilAnsweredAsync(3);
        await Task.WhenAll(wires.Take(Watchers).Select(wire => wire.UntilAsync(Http2Frame.Data)));
        output.WriteLine($"a put and its {Watchers} events: {put.ElapsedMilliseconds} ms");
        put.Elapsed.Should().BeGreaterThanOrEqualTo(TimeSpan.Zero).And.BeLessThanOrEqualTo(TimeSpan.FromSeconds(5));

        foreach (var wire in wires)
            wire.Dispose();
        await UntilGivenBackAsync(member, before, open, wires.Length);
    }

    private static async Task<TimeSpan> OpenAsync(FloodedMember member, Http2Wire[] wires)
    {
        var slowest = TimeSpan.Zero;
        for (var from = 0; from < wires.Length; from += AtOnce)
        {
            var times = await Task.WhenAll(
                Enumerable
                    .Range(from, Math.Min(AtOnce, wires.Length - from))
                    .Select(async i =>
                    {
                        var call = Stopwatch.StartNew();
                        wires[i] = await Http2Wire.ConnectAsync(member.Server.ClientPort);
                        await wires[i]
                            .SendAsync([
                                .. Http2Wire.Hello,
                                .. Http2Wire.Call(1, FloodedMember.Range, FloodedMember.RangeOfKey),
                            ]);
                        await wires[i].UntilAnsweredAsync(1);
                        return call.Elapsed;
                    })
            );
            slowest = times.Append(slowest).Max();
        }

        return slowest;
    }

    private static async Task WatchAsync(Http2Wire[] wires)
    {
        var request = new WatchRequest
        {
            CreateRequest = new WatchCreateRequest { Key = FloodedMember.Bytes("key") },
        }.ToByteArray();
        await Task.WhenAll(
            wires
                .Take(Watchers)
                .Select(async wire =>
                {
                    await wire.SendAsync(Http2Wire.Call(3, FloodedMember.Watch, request, isLast: false));
                    var created = await wire.UntilAsync(Http2Frame.Data);
                    WatchResponse.Parser.ParseFrom(created.Payload.AsSpan(5)).Created.Should().BeTrue();
                })
        );
    }

    /// <summary>
    /// Waits until the member has released the connections' memory. No calls run meanwhile, because load takes memory
    /// too.
    /// </summary>
    private async Task UntilGivenBackAsync(
        FloodedMember member,
        ProcessFigures before,
        ProcessFigures open,
        int connections
    )
    {
        var waited = Stopwatch.StartNew();
        var goal = before.ResidentBytes + (open.ResidentBytes - before.ResidentBytes) / 4;
        var now = member.Figures;
        await Until.TrueAsync(IsGivenBack, Timeouts.Usual, interval: TimeSpan.FromMilliseconds(100), details: Details);
        output.WriteLine(
            $"{now.ResidentBytes >> 20} MiB {waited.Elapsed.TotalSeconds:0.0} s after the last was closed"
        );

        bool IsGivenBack()
        {
            now = member.Figures;
            return now.Descriptors < open.Descriptors - connections + 100 && now.ResidentBytes <= goal;
        }

        string Details() =>
            $"still {now.ResidentBytes >> 20} MiB and {now.Descriptors} descriptors; {before.ResidentBytes >> 20} MiB before, {open.ResidentBytes >> 20} MiB open; it said: {Said(member)}";
    }

    private static string Said(FloodedMember member) =>
        string.Join(
            '\n',
            member
                .Server.Process.Errors.Split('\n')
                .Where(line => line.Contains("freed memory", StringComparison.Ordinal))
        );
}
