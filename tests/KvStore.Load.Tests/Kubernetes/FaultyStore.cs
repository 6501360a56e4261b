using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Load.Tests;

/// <summary>
/// A gRPC proxy on loopback in front of a member. A test alters the calls to simulate a faulty store.
/// </summary>
internal sealed class FaultyStore(string member) : IAsyncDisposable
{
    private const int HeadBytes = 5;

    private readonly GrpcChannel _member = new(member);
    private WebApplication? _host;

    public string Endpoint => _host!.Urls.Single();

    /// <summary>
    /// A hook that runs before a call is forwarded, with its method and first request. It may wait. If it throws a
    /// status or returns an answer, the member never sees the call.
    /// </summary>
    public Func<string, byte[], Task<byte[]?>> OnCall { get; init; } = static (_, _) => Task.FromResult<byte[]?>(null);

    /// <summary>
    /// A hook that receives the method and the first request of a call. It may return a function that replaces each
    /// answer of the call or throws a status.
    /// </summary>
    public Func<string, byte[], Func<byte[], IEnumerable<byte[]>>?> AnswersOf { get; init; } = static (_, _) => null;

    public async Task StartAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(static kestrel =>
            {
                kestrel.Limits.MinRequestBodyDataRate = null;
                kestrel.Limits.Http2.MaxStreamsPerConnection = 1000;
                kestrel.Listen(IPAddress.Loopback, 0, static listen => listen.Protocols = HttpProtocols.Http2);
            });
        _host = builder.Build();
        _host.Run(ServeAsync);
        await _host.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (_host is not null)
            await _host.DisposeAsync();
        _member.Dispose();
    }

    private async Task ServeAsync(HttpContext http)
    {
        http.Response.ContentType = "application/grpc";
        var method = http.Request.Path.Value!.Split('/')[^1];
        var status = new GrpcStatus(StatusCode.OK, "");
        try
        {
            var first = (await ReadAsync(http))!;
            if (await OnCall(method, first) is { } answer)
                await WriteAsync(http, answer);
            else
                await ForwardAsync(http, first, AnswersOf(method, first) ?? (static same => [same]));
        }
        catch (GrpcException failed)
        {
            status = failed.Status;
        }

        http.Response.AppendTrailer("grpc-status", ((int)status.Code).ToString(CultureInfo.InvariantCulture));
        http.Response.AppendTrailer("grpc-message", Uri.EscapeDataString(status.Message));
    }

    private async Task ForwardAsync(HttpContext http, byte[] first, Func<byte[], IEnumerable<byte[]>> change)
    {
        using var call = _member.OpenStream(http.Request.Path.Value!, cancellationToken: http.RequestAborted);
        using var ended = new CancellationTokenSource();
        var requests = ForwardRequestsAsync(http, first, call, ended.Token);
        try
        {
            while (await call.MoveNextAsync())
            {
                foreach (var answer in change(call.Current.ToArray()))
                    await WriteAsync(http, answer);
            }
        }
        finally
        {
            await ended.CancelAsync();
            await requests.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task ForwardRequestsAsync(
        HttpContext http,
        byte[] first,
        StreamCall call,
        CancellationToken ended
    )
    {
        for (var request = first; request is not null; request = await ReadAsync(http, ended))
            await call.WriteAsync(request, ended);
        await call.CompleteAsync();
    }

    private static async Task<byte[]?> ReadAsync(HttpContext http, CancellationToken ended = default)
    {
        var head = new byte[HeadBytes];
        if (await http.Request.Body.ReadAtLeastAsync(head, HeadBytes, throwOnEndOfStream: false, ended) < HeadBytes)
            return null;
        var message = new byte[BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(1))];
        await http.Request.Body.ReadExactlyAsync(message, ended);
        return message;
    }

    private static async Task WriteAsync(HttpContext http, byte[] message)
    {
        byte[] framed = [.. new byte[HeadBytes], .. message];
        BinaryPrimitives.WriteInt32BigEndian(framed.AsSpan(1), message.Length);
        await http.Response.Body.WriteAsync(framed);
    }
}
