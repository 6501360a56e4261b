using System.Net;
using KvStore.Grpc.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests unusual responses of proxies and other servers. Callers get the same error texts as from etcd's client, and
/// decide by the status code whether to retry.
/// </summary>
public sealed class OddAnswerTests : IAsyncLifetime
{
    private WebApplication _app = null!;
    private GrpcChannel _channel = null!;

    public async ValueTask InitializeAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(kestrel =>
                kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2)
            );
        _app = builder.Build();
        _app.Run(AnswerAsync);
        await _app.StartAsync();
        _channel = new GrpcChannel(
            _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.Single(),
            new GrpcChannelOptions { ReceiveBytesMax = 2 }
        );
    }

    public async ValueTask DisposeAsync()
    {
        _channel.Dispose();
        await _app.DisposeAsync();
    }

    [Theory]
    [InlineData("/no/Status", StatusCode.Internal, "server closed the stream without sending trailers")]
    [InlineData("/no/End", StatusCode.Internal, "unexpected EOF")]
    [InlineData("/too/Long", StatusCode.ResourceExhausted, "grpc: received message larger than max (3 vs. 2)")]
    [InlineData(
        "/a/Page",
        StatusCode.Unavailable,
        "unexpected HTTP status code received from server: 503; transport: received unexpected content-type \"text/html\""
    )]
    public async Task Call_AnsweredOddly_SaysSoAsEtcdsClient(string path, StatusCode code, string text)
    {
        var unary = (
            await Awaiting(() => _channel.UnaryAsync(path, default)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        unary.Status.Should().Be(new GrpcStatus(code, text));
        using var stream = _channel.OpenStream(path);
        var streamed = (
            await Awaiting(async () =>
                {
                    while (await stream.MoveNextAsync()) { }
                })
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        streamed.Status.Should().Be(new GrpcStatus(code, text));
    }

    /// <summary>
    /// The server resets the stream with ENHANCE_YOUR_CALM. gRPC normally maps that to ResourceExhausted, from which
    /// callers would conclude that the call had no effect.
    /// </summary>
    [Fact]
    public async Task Call_WhoseStreamIsReset_IsUnavailable()
    {
        var reset = (
            await Awaiting(() => _channel.UnaryAsync("/a/Reset", default)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (reset.Code, reset.NeverSent).Should().Be((StatusCode.Unavailable, false));
        reset.Message.Should().Contain("ENHANCE_YOUR_CALM");
    }

    private static async Task AnswerAsync(HttpContext http)
    {
        http.Response.ContentType = "application/grpc";
        switch (http.Request.Path.Value)
        {
            case "/no/Status":
                await http.Response.Body.WriteAsync(new byte[] { 0, 0, 0, 0, 1, 7 });
                break;
            case "/no/End":
                await http.Response.Body.WriteAsync(new byte[] { 0, 0, 0, 0, 2, 7 });
                break;
            case "/a/Reset":
                http.Features.Get<IHttpResetFeature>()!.Reset(0xb);
                break;
            case "/too/Long":
                await http.Response.Body.WriteAsync(new byte[] { 0, 0, 0, 0, 3, 7, 7, 7 });
                http.Response.AppendTrailer("grpc-status", "0");
                break;
            default:
                http.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
                http.Response.ContentType = "text/html";
                break;
        }
    }
}
