using KvStore.Grpc.Server;
using KvStore.Primitives;
using KvStore.Testing;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Tests;

/// <summary>Any `:authority` and `Host` is served, and a handler can read it as it was sent.</summary>
public sealed class SentHostTests
{
    private static readonly string[] _hosts =
    [
        "localhost:2379",
        ":2379",
        "",
        "http://10.0.0.1:2379",
        "a:2379,b:2379",
        "/run/etcd.sock",
        "outbound|2379||etcd.default.svc",
        "::1",
        "[::1]:2379",
        "[::]:2379",
        "[fe80::1%eth0]:2379",
        "user@under_score:port",
        "host:",
        "~3A",
        "xn--",
        "caf\u00c3\u00a9 \u00ff",
        string.Join(',', Enumerable.Repeat("10.0.0.1:2379", 2000)),
    ];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Authority_OfAnyForm_IsServedOnEveryRequest(bool tls)
    {
        await using var host = await WireHost.StartAsync(tls, AnswerAsync);
        using var client = await host.ConnectHttp2Async();
        var stream = -1;
        foreach (var name in (string[])[":authority", "host"])
        {
            foreach (var sent in _hosts)
                (await AskAsync(Http2Wire.Literal(name, sent))).Should().Be($"<{sent}>");
        }

        (await AskAsync([])).Should().Be("<>");
        // Sends ":2379" Huffman-coded and adds it to HPACK's dynamic table. The next request refers to it by its index.
        (await AskAsync([0x41, 0x84, 0xb8, 0x26, 0x5d, 0x7f])).Should().Be("<:2379>");
        (await AskAsync([0xbe])).Should().Be("<:2379>");

        Task<string> AskAsync(byte[] field) => WireHost.AskAsync(client, stream += 2, [.. WireHost.Get("/"), .. field]);
    }

    [Fact]
    public async Task Authority_OfRandomBytes_IsServed()
    {
        const string Alphabet = "[]:.a1~%\0\n\u00ff";
        await using var host = await WireHost.StartAsync(tls: false, AnswerAsync);
        using var client = await host.ConnectHttp2Async();
        var prng = new Prng(7);
        for (var stream = 1; stream < 2000; stream += 2)
        {
            var sent = string.Concat(
                Enumerable.Range(0, prng.Below(8)).Select(_ => Alphabet[prng.Below(Alphabet.Length)])
            );
            byte[] headers = [.. WireHost.Get("/"), .. Http2Wire.Literal(":authority", sent)];
            (await WireHost.AskAsync(client, stream, headers)).Should().Be($"<{sent}>");
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Host_OfAnyForm_IsServedOnEveryRequest(bool tls)
    {
        await using var host = await WireHost.StartAsync(tls, AnswerAsync);
        var answers = await host.PipeAsync(
            string.Concat(_hosts.Select(sent => $"GET / HTTP/1.1\r\nHost: {sent}\r\n\r\n"))
        );
        answers.Split('<').Skip(1).Select(answer => answer.Split('>')[0]).Should().Equal(_hosts);
    }

    [Theory]
    [InlineData("GET http://a:1/ HTTP/1.1\r\nHost: b", "a:1")]
    [InlineData("GET HTTP://user@A?b HTTP/1.0", "A")]
    [InlineData("GET http://:2379 HTTP/1.1\r\nhost: :2379", ":2379")]
    public async Task AbsoluteTarget_CountsAsTheHost(string head, string expected)
    {
        await using var host = await WireHost.StartAsync(tls: false, AnswerAsync);
        (await host.PipeAsync(head + "\r\n\r\n")).Should().EndWith($"<{expected}>");
    }

    private static Task AnswerAsync(HttpContext http) => WireHost.WriteAsync(http, $"<{SentHost.Of(http.Request)}>");
}
