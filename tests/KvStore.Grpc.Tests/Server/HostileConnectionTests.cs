using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests hostile input. In each case the connection ends or waits, and the next valid call is answered.
/// </summary>
public sealed class HostileConnectionTests
{
    [Fact]
    public async Task Garbage_AfterThePreface_EndsTheConnectionOnly()
    {
        await using var host = await GrpcHost.StartAsync(TestMethods.AddAll);
        var prng = new Prng(99);
        for (var round = 0; round < 100; round++)
        {
            using var socket = await Http2Wire.ConnectAsync(host.Port);
            var bytes = new byte[1 + prng.Below(3000)];
            prng.Fill(bytes);
            await socket.SendAsync(prng.Chance(1, 4) ? bytes : [.. Http2Wire.Preface, .. bytes]);
            socket.HalfClose();
            await socket.DrainAsync();
        }

        await AssertServesAsync(host);
    }

    [Fact]
    public async Task RapidReset_ThirtyConnections_IsBoundedAndHonestCallsAreServed()
    {
        // CVE-2023-44487: clients open and reset streams as fast as possible.
        var begun = new TaskCompletionSource();
        await using var host = await GrpcHost.StartAsync(
            table =>
            {
                TestMethods.AddAll(table);
                table.AddHang(begun);
            },
            kestrel: new GrpcKestrelOptions { StreamsPerConnectionMax = 100 }
        );
        await Task.WhenAll(
                Enumerable
                    .Range(0, 30)
                    .Select(async _ =>
                    {
                        using var socket = await Http2Wire.ConnectAsync(host.Port);
                        await socket.SendAsync([.. Http2Wire.Preface, .. Frame(type: 4, flags: 0, stream: 0, [])]);
                        var head = Head(TestMethods.Hang.Path);
                        for (var stream = 1; stream < 1200; stream += 2)
                            await socket.SendAsync([
                                .. Frame(1, 0x4, stream, head),
                                .. Frame(0, 0, stream, RawCall.Frame([])),
                                .. Frame(3, 0, stream, [0, 0, 0, 8]),
                            ]);
                        socket.HalfClose();
                        await socket.DrainAsync();
                    })
            )
            .WaitAsync(Timeouts.Shorter);
        await AssertServesAsync(host);
        host.Middleware.CallsInFlight.Should().BeLessThanOrEqualTo(30 * 200);
    }

    [Fact]
    public async Task ContinuationFlood_IsCutAtTheHeaderLimit()
    {
        // CVE-2023-45288: a client sends CONTINUATION frames without end.
        await using var host = await GrpcHost.StartAsync(TestMethods.AddAll);
        using var socket = await Http2Wire.ConnectAsync(host.Port);
        await socket.SendAsync([
            .. Http2Wire.Preface,
            .. Frame(4, 0, 0, []),
            .. Frame(1, 0, 1, Head(TestMethods.Echo.Path)),
        ]);
        var filler = Enumerable.Range(0, 100).SelectMany(_ => Literal("x-filler", new string('a', 100))).ToArray();
        for (var i = 0; i < 200; i++)
            await socket.SendAsync(Frame(9, 0, 1, filler));
        await socket.DrainAsync();
        await AssertServesAsync(host);
    }

    [Fact]
    public async Task Silence_OnClearText_IsClosedWhenTheTimeIsOver()
    {
        // CVE-2026-73500, without TLS: many connections send nothing, and the server must close them all after its
        // timeout.
        var time = new RecordingFakeTime();
        await using var host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: new GrpcKestrelOptions { Time = time }
        );
        var sockets = await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => Http2Wire.ConnectAsync(host.Port)));
        await Until.TrueAsync(() => time.Timers.Count >= sockets.Length);
        time.Advance(TimeSpan.FromSeconds(10));
        foreach (var socket in sockets)
        {
            await socket.DrainAsync();
            socket.Dispose();
        }
    }

    [Fact]
    public async Task SlowHeaders_AreCutAtTheirTime()
    {
        // etcd #22143: a client never finishes its headers. Kestrel checks this timeout on its own clock, so the test
        // takes a real second.
        await using var host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: new GrpcKestrelOptions { HeadersTimeout = TimeSpan.FromSeconds(1) }
        );
        using var http1 = await Http2Wire.ConnectAsync(host.Port);
        await http1.SendAsync("GET /health HTTP/1.1\r\nhost: x\r\n"u8.ToArray());
        using var http2 = await Http2Wire.ConnectAsync(host.Port);
        await http2.SendAsync([
            .. Http2Wire.Preface,
            .. Frame(4, 0, 0, []),
            .. Frame(1, 0, 1, Head(TestMethods.Echo.Path)),
        ]);
        await http1.DrainAsync();
        await http2.DrainAsync();
        await AssertServesAsync(host);
    }

    [Fact]
    public async Task Header_NotUtf8_ReachesTheHandlerAndNothingBreaks()
    {
        // A case from Ada Logics' 2022 fuzzing audit of etcd: the client-api-version header has invalid UTF-8.
        string? seen = null;
        await using var host = await GrpcHost.StartAsync(table => table.Unary(TestMethods.Echo, (_, context) =>
            {
                seen = GrpcCall.Of(context).Header("client-api-version");
                return TestMethods.Answer();
            }));
        using var channel = new GrpcChannel(host.Endpoint);
        await channel.UnaryAsync(TestMethods.Echo.Path, default);
        using var socket = await Http2Wire.ConnectAsync(host.Port);
        var head = Head(TestMethods.Echo.Path).Concat(Literal("client-api-version", "3.\u00ff\u00fe")).ToArray();
        await socket.SendAsync([
            .. Http2Wire.Preface,
            .. Frame(4, 0, 0, []),
            .. Frame(1, 0x4, 1, head),
            .. Frame(0, 0x1, 1, RawCall.Frame([])),
        ]);
        while (Volatile.Read(ref seen) is null)
            await Task.Yield();
        seen.Should().Be("3.\u00ff\u00fe");
        MetadataText.TryDecode(seen!, out _).Should().BeFalse();
    }

    private static byte[] Frame(byte type, byte flags, int stream, byte[] payload) =>
        Http2Wire.Frame(type, flags, stream, payload);

    private static byte[] Head(string path) => Http2Wire.Head(path);

    private static byte[] Literal(string name, string value) => Http2Wire.Literal(name, value);

    private static async Task AssertServesAsync(GrpcHost host)
    {
        using var channel = new GrpcChannel(host.Endpoint);
        (await channel.UnaryAsync(TestMethods.Echo.Path, new byte[] { 1 })).ToArray().Should().Equal(1);
    }
}
