using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Sends calls with many, large or malformed headers. A watch on the same connection must survive them.
/// </summary>
public sealed class RequestHeaderTests : IAsyncLifetime
{
    private static readonly byte[] _range = new RangeRequest { Key = ByteString.CopyFromUtf8("a") }.ToByteArray();

    private ApiHost _host = null!;
    private Http2Wire _wire = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync();
        _wire = await Http2Wire.ConnectAsync(_host.Http.BaseAddress!.Port);
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k") } };
        await _wire.SendAsync([
            .. Http2Wire.Hello,
            .. Http2Wire.Call(1, GrpcPaths.Watch, create.ToByteArray(), isLast: false),
        ]);
        await _wire.UntilAsync(Http2Frame.Data);
    }

    public async ValueTask DisposeAsync()
    {
        _wire.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(250, 1)]
    [InlineData(950, 60)]
    [InlineData(1, 60_000)]
    [InlineData(60, 1_000)]
    public async Task Call_WithManyOrLargeHeaders_IsAnswered(int count, int length)
    {
        (await IsAnsweredAsync(3, count, length)).Should().BeTrue();
        await AssertWatchLivesAsync();
    }

    /// <summary>The headers exceed the size limit, but stay below twice that limit.</summary>
    [Fact]
    public async Task Call_WithTooLargeHeaders_EndsAlone()
    {
        (await IsAnsweredAsync(3, 1, 200_000)).Should().BeFalse();
        (await IsAnsweredAsync(5, 1, 1)).Should().BeTrue();
        await AssertWatchLivesAsync();
    }

    /// <summary>Sends a range with extra headers, and returns true if the response has a message.</summary>
    private async Task<bool> IsAnsweredAsync(int stream, int count, int length)
    {
        byte[] block =
        [
            .. Http2Wire.Head(GrpcPaths.Range),
            .. Enumerable.Range(0, count).SelectMany(i => Http2Wire.Literal($"x-{i}", new string('a', length))),
        ];
        await _wire.SendAsync([
            .. Http2Wire.Headers(stream, block),
            .. Http2Wire.Frame(Http2Frame.Data, Http2Frame.EndStream, stream, Http2Wire.Message(_range)),
        ]);
        var hasMessage = false;
        while (await _wire.ReadAsync() is { } frame)
        {
            frame.Type.Should().NotBe(Http2Frame.GoAway);
            if (frame.Stream != stream)
                continue;
            hasMessage |= frame.Type == Http2Frame.Data && frame.Payload.Length > 0;
            if (
                frame.Type == Http2Frame.ResetStream
                || (frame.Type <= Http2Frame.Headers && (frame.Flags & Http2Frame.EndStream) != 0)
            )
                return hasMessage;
        }

        throw new EndOfStreamException("the connection was ended");
    }

    private async Task AssertWatchLivesAsync()
    {
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        while ((await _wire.UntilAsync(Http2Frame.Data)).Stream != 1)
        {
            // Skips the remaining frames of other calls.
        }
    }
}
