using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// A large response must not hold up a watch on the same connection (W9 in failures.md). The test counts bytes, so its
/// result does not depend on the machine's speed.
/// </summary>
public sealed class SharedConnectionTests
{
    private const int WatchStream = 1;
    private const int RangeStream = 3;
    private const int ValueBytes = 1 << 20;

    /// <summary>
    /// The number of values in the large response. It is so high that even half of the response exceeds the socket
    /// buffers of client and server.
    /// </summary>
    private const int Values = 48;

    [Fact]
    public async Task Event_DuringALargeAnswer_OvertakesIt()
    {
        await using var host = await ApiHost.StartAsync();
        var value = UnsafeByteOperations.UnsafeWrap(new byte[ValueBytes]);
        for (var i = 0; i < Values; i++)
            host.Member.Apply(CommandKind.Put, new PutRequest { Key = Bytes($"large/{i}"), Value = value });
        using var wire = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        // The streams get huge windows (SETTINGS_INITIAL_WINDOW_SIZE), so that flow control does not force the server
        // to interleave them.
        await wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Frame(Http2Frame.Settings, 0, 0, [0, 4, 0x7f, 0, 0, 0]),
        ]);
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("watched") } };
        await wire.SendAsync(
            Http2Wire.Call(WatchStream, ApiHost.Path("Watch/Watch"), create.ToByteArray(), isLast: false)
        );
        await wire.UntilAsync(Http2Frame.Data);
        var range = new RangeRequest { Key = Bytes("large/"), RangeEnd = Bytes("large0") };
        await wire.SendAsync(Http2Wire.Call(RangeStream, ApiHost.Path("KV/Range"), range.ToByteArray()));
        for (var read = 0; read < ValueBytes; )
            read += (await wire.UntilAsync(Http2Frame.Data)).Payload.Length;

        await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("watched", "v"));
        await UntilTheConnectionHasTheEventAsync(host);

        var before = 0;
        while (await wire.UntilAsync(Http2Frame.Data) is { Stream: RangeStream } frame)
            before += frame.Payload.Length;
        before.Should().BeLessThan(Values * ValueBytes / 2);
    }

    private static async Task UntilTheConnectionHasTheEventAsync(ApiHost host)
    {
        await Until.TrueAsync(HasTheEvent, TimeSpan.FromMinutes(1), interval: TimeSpan.FromMilliseconds(5));

        bool HasTheEvent()
        {
            if (host.Member.Watch is { EventsSent: 1, FramesInFlight: 0 })
                return true;
            host.Member.TryPost(WatchMessage.Tick(host.Member.Now));
            return false;
        }
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
