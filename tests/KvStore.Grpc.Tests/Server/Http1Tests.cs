using System.Net.Sockets;
using KvStore.Grpc.Server;
using KvStore.Testing;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Tests;

/// <summary>Tests HTTP/1 requests that Go's server answers, from clients that half-close the connection.</summary>
public sealed class Http1Tests
{
    [Theory]
    [InlineData("GET /a HTTP/1.0\r\n\r\n", "</a >")]
    [InlineData("GET /a HTTP/1.1\nHost: x\n\n", "</a >")]
    [InlineData("POST /a HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}", "</a {}>")]
    [InlineData("POST /a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n", "</a {}>")]
    [InlineData("POST /a HTTP/1.0\r\n\r\n", "</a >")]
    [InlineData("POST /a HTTP/1.0\r\nUpgrade: h2c\r\n\r\n", "</a >")]
    [InlineData("POST /a HTTP/1.0\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\n{}", "</a {}>")]
    [InlineData("\r\nPUT /a HTTP/1.0\nA: b\n\n", "</a >")]
    [InlineData(
        "POST /a HTTP/1.0\r\ncontent-length: 19\r\n\r\nPUT /\u00e9 HTTP/1.0\r\n\r\n",
        "</a PUT /\u00e9 HTTP/1.0\r\n\r\n>"
    )]
    [InlineData("POST /a HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}POST /b HTTP/1.0\r\n\r\n", "</b >")]
    [InlineData("GET /a?b=\u00c3\u00a9 HTTP/1.0\r\n\r\n", "</a?b=%C3%A9 >")]
    [InlineData(
        "GET /a HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nTE: gzip\r\nA: \u00ff\r\n\r\n",
        "</a >"
    )]
    public async Task Request_WithHalfClose_IsAnswered(string request, string expected)
    {
        foreach (var tls in (bool[])[false, true])
        {
            await using var host = await WireHost.StartAsync(tls, EchoAsync);
            // Runs ten times, because the half-close races with the handling of the request.
            for (var round = 0; round < 10; round++)
                (await host.PipeAsync(request)).Should().StartWith("HTTP/1.1 200").And.EndWith(expected);
        }
    }

    [Fact]
    public async Task Target_LongerThanProxiesPassOn_IsAnswered()
    {
        await using var host = await WireHost.StartAsync(tls: false, EchoAsync);
        var target = "/a?" + new string('b', 40_000);
        (await host.PipeAsync($"GET {target} HTTP/1.0\r\n\r\n")).Should().EndWith($"<{target} >");
    }

    [Fact]
    public async Task Lengths_ThatDiffer_AreRefused()
    {
        await using var host = await WireHost.StartAsync(tls: false, EchoAsync);
        var answer = await host.PipeAsync("POST / HTTP/1.0\r\nContent-Length: 2\r\nContent-Length: 1\r\n\r\n{}");
        answer.Should().StartWith("HTTP/1.1 400");
    }

    [Fact]
    public async Task Body_CutShort_IsNotTakenForComplete()
    {
        await using var host = await WireHost.StartAsync(tls: false, EchoAsync);
        using var client = await host.ConnectAsync();
        await client.SendAsync("POST /a HTTP/1.0\r\nContent-Length: 3\r\n\r\n{}"u8.ToArray());
        client.Shutdown(SocketShutdown.Send);
        (await host.Refusals.ReadAsync().AsTask().WaitAsync(Timeouts.Shorter)).Should().Contain("Unexpected end");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Request_OfAClientThatIsGone_IsAborted(bool isReset)
    {
        var begun = new TaskCompletionSource();
        var aborted = new TaskCompletionSource();
        await using var host = await WireHost.StartAsync(tls: false, async http =>
        {
            // A TCP reset aborts any request. An orderly close aborts only a request whose handler has opted in by
            // calling EndsWait.
            using var wait = isReset ? null : HalfClose.EndsWait(http);
            await using var registration = http.RequestAborted.Register(aborted.SetResult);
            begun.SetResult();
            await aborted.Task;
        });
        using var client = await host.ConnectAsync();
        await client.SendAsync("GET / HTTP/1.0\r\n\r\n"u8.ToArray());
        await begun.Task.WaitAsync(Timeouts.Shorter);
        client.LingerState = new LingerOption(isReset, 0);
        client.Close();
        await aborted.Task.WaitAsync(Timeouts.Shorter);
    }

    [Fact]
    public async Task Refusals_AreLoggedOncePerCause()
    {
        var limits = new GrpcKestrelOptions { Time = new FakeTimeProvider() };
        await using var host = await WireHost.StartAsync(tls: false, EchoAsync, limits);
        for (var round = 0; round < 3; round++)
            (await host.PipeAsync("GET / HTTP/1.1\r\n\r\n")).Should().StartWith("HTTP/1.1 400");
        (await NextAsync()).Should().Contain("missing Host");

        using var client = await host.ConnectHttp2Async();
        await client.SendAsync(Http2Wire.Headers(1, WireHost.Get("no-slash")));
        (await NextAsync()).Should().Contain("no-slash");
        await client.SendAsync(Http2Wire.Headers(3, [.. WireHost.Get("/"), .. Http2Wire.Literal("connection", "a")]));
        (await NextAsync()).Should().Contain("connection-specific");

        Task<string> NextAsync() => host.Refusals.ReadAsync().AsTask().WaitAsync(Timeouts.Shorter);
    }

    private static async Task EchoAsync(HttpContext http)
    {
        using var reader = new StreamReader(http.Request.Body, System.Text.Encoding.Latin1);
        var body = await reader.ReadToEndAsync();
        await WireHost.WriteAsync(http, $"<{http.Request.Path}{http.Request.QueryString} {body}>");
    }
}
