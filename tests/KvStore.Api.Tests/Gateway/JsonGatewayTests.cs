using System.Net;
using System.Text;
using System.Text.Json;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests the JSON gateway over a real listener. KvStore.Interop.Tests compares its answers with etcd's.
/// </summary>
public sealed class JsonGatewayTests : IAsyncLifetime
{
    private const int SmallRequestBytes = 1 << 16;

    private ApiHost _host = null!;

    public async ValueTask InitializeAsync() => _host = await ApiHost.StartAsync();

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Put_ThenRange_IsWrittenWithoutBlanksAndWithoutDefaults()
    {
        await PostAsync("/v3/kv/put", """{"key":"YQ==","value":"AP8="}""");
        var (status, body) = await PostAsync("/v3/kv/range", """{"key":"YQ=="}""");
        status.Should().Be(HttpStatusCode.OK);
        body.Should()
            .Be(
                """{"header":{"cluster_id":"12","member_id":"10","revision":"2","raft_term":"7"},"kvs":[{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"AP8="}],"count":"1"}"""
            );
    }

    /// <summary>
    /// The comparison with etcd does not cover a successful promotion, which needs a second process as the learner.
    /// </summary>
    [Fact]
    public async Task MemberPromote_OfALearner_IsAnsweredWithTheMembers()
    {
        var (status, body) = await PostAsync("/v3/cluster/member/promote", """{"ID":"11"}""");
        status.Should().Be(HttpStatusCode.OK);
        body.Should().StartWith("{\"header\":{\"cluster_id\":\"12\",\"member_id\":\"10\",\"raft_term\":\"7\"}");
        _host.Member.Changes.Should().ContainSingle().Which.Kind.Should().Be(MembershipRequestKind.Promote);
    }

    /// <summary>
    /// The body has extra whitespace, and braces inside strings, which must not be taken for the end of the object.
    /// </summary>
    [Fact]
    public async Task Body_InAnyPieces_IsTheSameRequest()
    {
        var body = Encoding.UTF8.GetBytes(
            """  { "unknown" : "}{\"\\" , "key" : "YQ==" , "prev_kv" : true , "nested" : { "a" : [ "{" ] } }  """
        );
        for (var piece = 1; piece <= body.Length; piece += 7)
        {
            using var content = new PiecesContent(body, piece);
            using var response = await _host.Http.PostAsync(new Uri("/v3/kv/put", UriKind.Relative), content);
            response.StatusCode.Should().Be(HttpStatusCode.OK);
        }
    }

    [Fact]
    public async Task Watch_TellsEachEventAtOnce_AndEndsWithItsClient()
    {
        var watch = _host.Services.Table.Counters.Single(counters => counters.Method.Path == GrpcPaths.Watch);
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri("/v3/watch", UriKind.Relative))
        {
            Content = new StringContent("""{"create_request":{"key":"YQ=="}}"""),
        };
        var response = await _host.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using (var lines = new StreamReader(await response.Content.ReadAsStreamAsync()))
        {
            (await lines.ReadLineAsync()).Should().Contain("\"created\":true");
            (watch.Started, watch.Handled(Grpc.StatusCode.Canceled)).Should().Be((1, 0));
            for (var i = 0; i < 5; i++)
            {
                // Each put is sent only after the previous event has arrived, so an event stuck in a buffer would block
                // the test.
                await PostAsync("/v3/kv/put", """{"key":"YQ==","value":"Yg=="}""");
                (await lines.ReadLineAsync()).Should().Contain($"\"mod_revision\":\"{i + 2}\"");
            }
        }

        response.Dispose();
        await Until.TrueAsync(() => watch.Handled(Grpc.StatusCode.Canceled) != 0, TimeSpan.FromSeconds(20));
    }

    [Fact]
    public async Task Watch_ServerStops_EndsWithAnErrorLine()
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri("/v3/watch", UriKind.Relative))
        {
            Content = new StringContent("""{"create_request":{"key":"YQ=="}}"""),
        };
        using var response = await _host.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync());
        await lines.ReadLineAsync();
        _host.Stop();
        (await lines.ReadLineAsync()).Should().Be("""{"error":{"code":14,"message":"etcdserver: server stopped"}}""");
        (await lines.ReadLineAsync()).Should().BeNull();
    }

    [Fact]
    public async Task Body_ThatNeverEnds_IsCutOff()
    {
        var options = new ApiOptions { Time = TimeProvider.System };
        var huge = (2 * (options.RequestBytesMax + (1 << 19))) + SmallRequestBytes;
        using var content = new PiecesContent(
            Encoding.UTF8.GetBytes("{\"key\":\"" + new string('A', huge)),
            SmallRequestBytes
        );
        using var response = await _host.Http.PostAsync(new Uri("/v3/kv/put", UriKind.Relative), content);
        response.StatusCode.Should().Be(HttpStatusCode.TooManyRequests);
        (await response.Content.ReadAsStringAsync()).Should().Contain("\"code\":8");
    }

    [Fact]
    public async Task Body_DeeplyNested_IsRefused()
    {
        var nested =
            string.Concat(Enumerable.Repeat("""{"success":[{"request_txn":""", 20_000))
            + "{}"
            + string.Concat(Enumerable.Repeat("}]}", 20_000));
        var (status, body) = await PostAsync("/v3/kv/txn", nested);
        status.Should().Be(HttpStatusCode.BadRequest);
        body.Should().Contain("\"code\":3");
        (await PostAsync("/v3/maintenance/status", "{}")).Status.Should().Be(HttpStatusCode.OK);
    }

    /// <summary>
    /// The gateway must accept the same depth as gRPC. By default, protobuf's generated parser stops at 50 nested
    /// transactions.
    /// </summary>
    [Fact]
    public async Task Txn_NestedAsDeepAsTheMemberTakesIt_IsAnswered()
    {
        const int Depth = 60;
        var nested =
            string.Concat(Enumerable.Repeat("""{"success":[{"request_txn":""", Depth))
            + """{"success":[{"request_put":{"key":"YQ=="}}]}"""
            + string.Concat(Enumerable.Repeat("}]}", Depth));
        var (status, body) = await PostAsync("/v3/kv/txn", nested);
        (status, body.Split("\"succeeded\":true").Length - 1).Should().Be((HttpStatusCode.OK, Depth + 1));
    }

    /// <summary>A number may fill the whole body, so parsing it must not take quadratic time.</summary>
    [Theory]
    [InlineData("1.{0}", HttpStatusCode.OK)]
    [InlineData("\"1.{0}\"", HttpStatusCode.OK)]
    [InlineData("1{0}", HttpStatusCode.BadRequest)]
    public async Task Number_OfManyZeros_IsReadInOnePass(string number, HttpStatusCode expected)
    {
        var zeros = new string('0', SmallRequestBytes);
        var (status, _) = await PostAsync(
            "/v3/kv/range",
            $"{{\"key\":\"YQ==\",\"limit\":{number.Replace("{0}", zeros, StringComparison.Ordinal)}}}"
        );
        status.Should().Be(expected);
    }

    /// <summary>Every random body gets a JSON response, and never a server error.</summary>
    [Fact]
    public async Task Garbage_IsAnsweredWithAClientsError()
    {
        var prng = new Prng(5);
        var paths = GatewayRoutes
            .All.Where(route =>
                !route.Value.IsServerStreaming && !route.Value.IsClientStreaming && NeverBlocks(route.Value.FullName)
            )
            .Select(route => route.Key)
            .Order(StringComparer.Ordinal)
            .ToArray();
        var marks = "{}[]\":,\\ 0123456789eE.-keyvalueIDTTLsucceskvnullotargetYQ==\u0000\u00ff"u8.ToArray();
        for (var i = 0; i < 1000; i++)
        {
            var body = new byte[prng.Below(60)];
            for (var at = 0; at < body.Length; at++)
                body[at] = marks[prng.Below(marks.Length)];
            if (body.Length > 0 && prng.Chance(3, 4))
                body[0] = (byte)'{';
            using var content = new ByteArrayContent(body);
            var path = paths[prng.Below(paths.Length)];
            using var response = await _host.Http.PostAsync(new Uri(path, UriKind.Relative), content);
            var answer = await response.Content.ReadAsStringAsync();
            using var json = JsonDocument.Parse(answer);
            var code = json.RootElement.TryGetProperty("code", out var value) ? value.GetInt32() : 0;
            (code is not (13 or 15)).Should().BeTrue($"{path} {Encoding.Latin1.GetString(body)}: {answer}");
        }
    }

    [Fact]
    public async Task Calls_AreCountedAsCalls()
    {
        var put = _host.Services.Table.Counters.Single(counters => counters.Method.Path == GrpcPaths.Put);
        var before = (put.Started, put.Handled(Grpc.StatusCode.OK), put.Handled(Grpc.StatusCode.InvalidArgument));
        await PostAsync("/v3/kv/put", """{"key":"YQ=="}""");
        await PostAsync("/v3/kv/put", "{}");
        (put.Started, put.Handled(Grpc.StatusCode.OK), put.Handled(Grpc.StatusCode.InvalidArgument))
            .Should()
            .Be((before.Item1 + 2, before.Item2 + 1, before.Item3 + 1));
    }

    [Fact]
    public void EveryRpcOfEtcd_HasAPath_ButRangeStream()
    {
        var services = new[]
        {
            RpcReflection.Descriptor,
            Protocol.Election.ElectionReflection.Descriptor,
            Protocol.Lock.LockReflection.Descriptor,
        };
        var methods = services
            .SelectMany(file => file.Services)
            .SelectMany(service => service.Methods)
            .Select(method => method.FullName);
        methods
            .Except(GatewayRoutes.All.Values.Select(method => method.FullName))
            .Should()
            .Equal("etcdserverpb.KV.RangeStream");
    }

    // Lock and Campaign correctly wait for the current holder, even when the request is garbage.
    private static bool NeverBlocks(string method) =>
        method is not ("v3lockpb.Lock.Lock" or "v3electionpb.Election.Campaign");

    private async Task<(HttpStatusCode Status, string Body)> PostAsync(string path, string body)
    {
        using var content = new StringContent(body);
        using var response = await _host.Http.PostAsync(new Uri(path, UriKind.Relative), content);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    /// <summary>A body without a length, sent piece by piece.</summary>
    private sealed class PiecesContent(byte[] bytes, int piece) : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            for (var at = 0; at < bytes.Length; at += piece)
            {
                await stream.WriteAsync(bytes.AsMemory(at, Math.Min(piece, bytes.Length - at)));
                await stream.FlushAsync();
            }
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
