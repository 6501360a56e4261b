using System.Buffers.Binary;
using KvStore.Grpc.Server;
using KvStore.Testing;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Tests;

/// <summary>Late frames for a stream that the server has closed and forgotten must not close the connection.</summary>
public sealed class LateFrameTests
{
    /// <summary>With this low stream limit, Kestrel remembers only a hundred closed streams.</summary>
    private static readonly GrpcKestrelOptions _limits = new()
    {
        StreamsPerConnectionMax = 10,
        Guard = new(PingTimeMin: TimeSpan.FromSeconds(5)) { CallsWaitingMax = int.MaxValue },
    };

    private int _lastStream = -1;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Data_IsDroppedAndItsWindowGivenBack(bool tls)
    {
        await using var host = await WireHost.StartAsync(tls, AnswerAsync, _limits);
        using var client = await host.ConnectHttp2Async();
        var ended = await EndCallAsync(client);
        await ForgetAsync(client);

        const int Frames = 20;
        const int FrameBytes = 16 * 1024;
        const byte Padded = 0x8;
        for (var i = 0; i < Frames; i++)
            await client.SendAsync(Http2Wire.Frame(Http2Frame.Data, Padded, ended, new byte[FrameBytes]));
        var returned = 0;
        while (returned < Frames * FrameBytes)
        {
            var frame = await client.ReadAsync();
            Assert.True(frame is { Type: Http2Frame.WindowUpdate, Stream: 0 }, $"got {frame}");
            returned += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
        }

        returned.Should().Be(Frames * FrameBytes);
        await client.SendAsync([
            .. Http2Wire.Frame(Http2Frame.Data, Http2Frame.EndStream, ended, []),
            .. Http2Wire.Frame(Http2Frame.WindowUpdate, 0, ended, [0, 0, 1, 0]),
            .. Http2Wire.Frame(Http2Frame.ResetStream, 0, ended, [0, 0, 0, 8]),
            .. Http2Wire.Frame(Http2Frame.Data, 0, ended, [1]),
        ]);
        (await AskAsync(client, [])).Should().Be("<>");
    }

    [Fact]
    public async Task Data_WhoseFrameBeganInTime_IsDropped()
    {
        var release = new TaskCompletionSource();
        await using var host = await WireHost.StartAsync(tls: false, async http =>
        {
            await release.Task;
            await AnswerAsync(http);
        });
        using var client = await host.ConnectHttp2Async();
        var stream = NextStream();
        var data = Http2Wire.Frame(Http2Frame.Data, 0, stream, new byte[100]);
        var ping = Http2Wire.Frame(Http2Frame.Ping, 0, 0, new byte[8]);
        await client.SendAsync([.. Http2Wire.Headers(stream, WireHost.Get("/")), .. ping, .. data[..50]]);
        await client.UntilAsync(Http2Frame.Ping);
        release.SetResult();
        await client.UntilAsync(Http2Frame.ResetStream);
        await client.SendAsync(data[50..]);
        // This WINDOW_UPDATE must come from our filter, for the 100 bytes of DATA that it dropped. Kestrel itself would
        // wait for far more bytes.
        (await client.UntilAsync(Http2Frame.WindowUpdate)).Payload.Should().Equal(0, 0, 0, 100);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Trailers_StillEnterTheHeaderTable(bool tls)
    {
        await using var host = await WireHost.StartAsync(tls, AnswerAsync, _limits);
        using var client = await host.ConnectHttp2Async();
        var older = NextStream();
        await client.SendAsync(Http2Wire.Call(older, TestMethods.Chat.Path, [1], isLast: false));
        await client.UntilAsync(Http2Frame.Data);
        for (var round = 0; round < 3; round++)
        {
            int[] ended = [await EndCallAsync(client), await EndCallAsync(client)];
            await ForgetAsync(client);
            foreach (var stream in ended)
            {
                byte[] indexed = [0x40, .. Http2Wire.Literal("x-late", $"{stream}")[1..]];
                await client.SendAsync([
                    .. Http2Wire.Frame(Http2Frame.Headers, Http2Frame.EndStream, stream, indexed[..3]),
                    .. Http2Wire.Frame(Http2Frame.Continuation, Http2Frame.EndHeaders, stream, indexed[3..]),
                ]);
            }

            (await AskAsync(client, [0xbe, 0xbf])).Should().Be($"<{ended[1]},{ended[0]}>");
        }

        await client.SendAsync(Http2Wire.Frame(Http2Frame.Data, 0, older, Http2Wire.Message([2])));
        (await client.UntilAsync(Http2Frame.Data)).Stream.Should().Be(older);
    }

    [Fact]
    public async Task Trailers_ThatLookLikeARequest_AreNotServed()
    {
        await using var host = await WireHost.StartAsync(tls: false, AnswerAsync, _limits);
        using var client = await host.ConnectHttp2Async();
        var ended = await EndCallAsync(client);
        await client.SendAsync(Http2Wire.Headers(ended, WireHost.Get("/")));
        (await host.Refusals.ReadAsync().AsTask().WaitAsync(Timeouts.Shorter)).Should().Contain("Content-Length");
        (await AskAsync(client, [])).Should().Be("<>");
    }

    [Fact]
    public async Task Data_ForAStreamThatWasNeverOpened_EndsTheConnection()
    {
        await using var host = await WireHost.StartAsync(tls: false, AnswerAsync);
        using var client = await host.ConnectHttp2Async();
        await client.SendAsync(Http2Wire.Frame(Http2Frame.Data, 0, 1, [1]));
        (await client.UntilAsync(Http2Frame.GoAway)).Payload[^1].Should().Be(1);
    }

    private static Task AnswerAsync(HttpContext http) =>
        WireHost.WriteAsync(http, $"<{http.Request.Headers["x-late"]}>");

    private static async Task UntilResetAsync(Http2Wire client, int stream)
    {
        Http2Frame reset;
        do reset = await client.UntilAsync(Http2Frame.ResetStream);
        while (reset.Stream != stream);
    }

    private int NextStream() => _lastStream += 2;

    private Task<string> AskAsync(Http2Wire client, byte[] fields) =>
        WireHost.AskAsync(client, NextStream(), [.. WireHost.Get("/"), .. fields]);

    /// <summary>Opens a stream that the server answers and resets while its request is still open.</summary>
    private async Task<int> EndCallAsync(Http2Wire client)
    {
        var stream = NextStream();
        await client.SendAsync(Http2Wire.Headers(stream, WireHost.Get("/")));
        await UntilResetAsync(client, stream);
        return stream;
    }

    /// <summary>
    /// Makes Kestrel forget its closed streams now, instead of after five seconds, by filling its list of closed
    /// streams with refused streams.
    /// </summary>
    private async Task ForgetAsync(Http2Wire client)
    {
        var first = _lastStream + 2;
        for (var i = 0; i < 150; i++)
        {
            await client.SendAsync(Http2Wire.Headers(NextStream(), Http2Wire.Literal("no", "method")));
            await UntilResetAsync(client, _lastStream);
        }

        for (var stream = first; stream <= _lastStream; stream += 2)
            await client.SendAsync(Http2Wire.Frame(Http2Frame.ResetStream, 0, stream, [0, 0, 0, 8]));
    }
}
