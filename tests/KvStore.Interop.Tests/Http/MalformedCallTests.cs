using System.Net;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Calls that Grpc.AspNetCore would answer in its own way. Clients must see etcd's HTTP status, gRPC code and text.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class MalformedCallTests
{
    private static readonly byte[] _range = Http2Wire.Message([0x0a, 1, (byte)'a']);

    private static readonly Call[] _calls =
    [
        new("a good call"),
        new("unknown method") { Path = "/etcdserverpb.KV/Nothing" },
        new("unknown service") { Path = "/nothing.KV/Range" },
        new("no method name") { Path = "/nothing" },
        new("method in small letters") { Path = "/etcdserverpb.KV/range" },
        new("service in small letters") { Path = "/etcdserverpb.kv/Range" },
        new("GET") { Method = HttpMethod.Get },
        new("another content type") { ContentType = "application/json" },
        new("too large") { Body = [0, 1, 0, 0, 0] },
        new("compressed without an encoding") { Body = [1, .. _range[1..]] },
        new("unknown flag") { Body = [2, .. _range[1..]] },
        new("unknown encoding") { Header = ("grpc-encoding", "nothing") },
        new("two messages") { Body = [.. _range, .. _range] },
        new("no message") { Body = [] },
        new("truncated message") { Body = _range[..^1] },
        new("truncated prefix") { Body = _range[..3] },
        new("timeout with an unknown unit") { Header = ("grpc-timeout", "5x") },
        new("timeout of zero") { Header = ("grpc-timeout", "0m") },
        new("binary header that is not base64") { Header = ("trace-bin", "!!!") },
    ];

    [Fact]
    public async Task Calls_ThatAreMalformed_AreAnsweredAsByEtcd()
    {
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"));
        using var ours = ServerProcess.OneMember(Checkout.Server, folder.Combine("ours"));
        etcd.Start();
        ours.Start();
        await etcd.UntilReadyAsync();
        await ours.UntilReadyAsync();
        var differences = new List<string>();
        foreach (var call in _calls)
        {
            var theirs = await AskAsync(etcd, call);
            var here = await AskAsync(ours, call);
            if (theirs != here)
                differences.Add($"{call.Name}\n  etcd: {theirs}\n  ours: {here}");
        }

        string.Join('\n', differences).Should().BeEmpty();
    }

    private static async Task<string> AskAsync(ServerProcess server, Call call)
    {
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(call.Method, $"http://{server.Endpoint}{call.Path}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(call.Body) { Headers = { { "content-type", call.ContentType } } },
        };
        request.Headers.Add(call.Header.Name, call.Header.Value);
        using var answer = await http.SendAsync(request);
        var headers = answer
            .Headers.Concat(answer.TrailingHeaders)
            .ToLookup(header => header.Key, header => header.Value.Single());
        return $"{(int)answer.StatusCode} {headers["grpc-status"].Single()} {headers["grpc-message"].Single()}";
    }

    private sealed record Call(string Name)
    {
        public HttpMethod Method { get; init; } = HttpMethod.Post;

        public string Path { get; init; } = GrpcPaths.Range;

        public string ContentType { get; init; } = "application/grpc";

        public (string Name, string Value) Header { get; init; } = ("te", "trailers");

        public byte[] Body { get; init; } = _range;
    }
}
