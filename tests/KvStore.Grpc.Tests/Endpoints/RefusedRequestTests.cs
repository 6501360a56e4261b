using System.Net;
using KvStore.Grpc.Client;
using KvStore.Testing;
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
/// A stopping server refuses unprocessed requests with REFUSED_STREAM, and .NET's HTTP client retries them
/// automatically. The retry must carry all messages that were written to the first attempt.
/// </summary>
public sealed class RefusedRequestTests : IAsyncLifetime
{
    private const int RefusedStream = 7;

    private readonly List<byte[]> _seen = [];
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
            _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.Single()
        );
    }

    public async ValueTask DisposeAsync()
    {
        _channel.Dispose();
        await _app.DisposeAsync();
    }

    [Fact]
    public async Task Unary_Refused_IsSentAgainAsItWas()
    {
        var answer = await _channel.UnaryAsync("/test/Unary", new byte[] { 1, 2 }).WaitAsync(Timeouts.Shortest);
        answer.ToArray().Should().Equal(1, 2);
        AssertSeen([0, 0, 0, 0, 2, 1, 2], [0, 0, 0, 0, 2, 1, 2]);
    }

    [Fact]
    public async Task Stream_RefusedAfterItsOnlyRequest_IsSentAgainAsItWas()
    {
        using var call = _channel.OpenStream("/test/Stream");
        await call.WriteAsync(new byte[] { 1, 2 }).WaitAsync(Timeouts.Shortest);
        await call.CompleteAsync();
        (await call.MoveNextAsync().AsTask().WaitAsync(Timeouts.Shortest)).Should().BeTrue();
        call.Current.ToArray().Should().Equal(1, 2);
        (await call.MoveNextAsync().AsTask().WaitAsync(Timeouts.Shortest)).Should().BeFalse();
    }

    /// <summary>Requests written during the retry are sent after the earlier requests.</summary>
    [Fact]
    public async Task Stream_RefusedWhileOpen_GoesOnWithAllOfItsRequests()
    {
        using var call = _channel.OpenStream("/test/Stream");
        for (var i = (byte)1; i <= 50; i++)
            await call.WriteAsync(new[] { i }).WaitAsync(Timeouts.Shortest);
        await call.CompleteAsync();
        for (var i = (byte)1; i <= 50; i++)
        {
            (await call.MoveNextAsync().AsTask().WaitAsync(Timeouts.Shortest)).Should().BeTrue();
            call.Current.ToArray().Should().Equal(i);
        }

        (await call.MoveNextAsync().AsTask().WaitAsync(Timeouts.Shortest)).Should().BeFalse();
    }

    /// <summary>Refuses the first request after its first bytes, and echoes the next request.</summary>
    private async Task AnswerAsync(HttpContext http)
    {
        var first = new byte[64];
        var length = await http.Request.Body.ReadAsync(first);
        if (_seen.Count == 0)
        {
            _seen.Add(first[..length]);
            http.Features.GetRequiredFeature<IHttpResetFeature>().Reset(RefusedStream);
            return;
        }

        using var body = new MemoryStream();
        body.Write(first, 0, length);
        await http.Request.Body.CopyToAsync(body);
        _seen.Add(body.ToArray());
        http.Response.ContentType = "application/grpc";
        await http.Response.Body.WriteAsync(body.ToArray());
        http.Response.AppendTrailer("grpc-status", "0");
    }

    private void AssertSeen(params byte[][] requests) => Assert.Equal(requests, _seen);
}
