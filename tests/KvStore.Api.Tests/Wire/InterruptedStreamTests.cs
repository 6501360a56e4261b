using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// The handlers of watches and renewals return without an exception when their call is interrupted. The call must still
/// end with the status of the cause, and never with OK.
/// </summary>
public sealed class InterruptedStreamTests
{
    private const string Watch = "/etcdserverpb.Watch/Watch";
    private const string KeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";

    [Theory]
    [InlineData(Watch)]
    [InlineData(KeepAlive)]
    public async Task Stream_ThatItsClientCancels_CountsAsCanceled(string path)
    {
        await using var host = await ApiHost.StartAsync();
        using (var stream = host.Channel.OpenStream(path))
        {
            await stream.WriteAsync(RequestFor(path));
            (await stream.MoveNextAsync()).Should().BeTrue();
        }

        (await CountedCodeAsync(host, path)).Should().Be(StatusCode.Canceled);
    }

    [Theory]
    [InlineData(Watch)]
    [InlineData(KeepAlive)]
    public async Task Stream_OnAServerThatStops_EndsUnavailable(string path)
    {
        await using var host = await ApiHost.StartAsync();
        using var stream = host.Channel.OpenStream(path);
        await stream.WriteAsync(RequestFor(path));
        (await stream.MoveNextAsync()).Should().BeTrue();

        host.Stop();

        var ended = await Awaiting(async () => await stream.MoveNextAsync()).Should().ThrowAsync<GrpcException>();
        ended.Which.Status.ToString().Should().Be("Unavailable: etcdserver: server stopped");
    }

    // The test writes the frames itself, so that only the server has a timer.
    [Theory]
    [InlineData(Watch)]
    [InlineData(KeepAlive)]
    public async Task Stream_AtItsDeadline_EndsWithDeadlineExceeded(string path)
    {
        await using var host = await ApiHost.StartAsync();
        using var wire = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        byte[] head = [.. Http2Wire.Head(path), .. Http2Wire.Literal("grpc-timeout", "200m")];

        await wire.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Headers(stream: 1, head)]);

        (await CountedCodeAsync(host, path)).Should().Be(StatusCode.DeadlineExceeded);
    }

    private static byte[] RequestFor(string path) =>
        path == Watch
            ? new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("k") } }.ToByteArray()
            : new LeaseKeepAliveRequest { ID = 1 }.ToByteArray();

    private static async Task<StatusCode> CountedCodeAsync(ApiHost host, string path)
    {
        var counters = host.Services.Table.Counters.Single(counters => counters.Method.Path == path);
        await Until.TrueAsync(() => counters.Started > 0 && !counters.HasOpenCalls);
        return Enum.GetValues<StatusCode>().Single(code => counters.Handled(code) > 0);
    }
}
