using System.Globalization;
using System.IO.Compression;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Tests which protocols and paths each port serves, and which hosts and origins plain HTTP accepts.</summary>
[Trait("Tier", "e2e")]
public sealed class HttpListenerTests(SharedHttpMember shared)
{
    [Fact]
    public async Task HttpUrls_SplitThePorts_GrpcOnOneAndHttpOnTheOther()
    {
        using var folder = new TestFolder();
        var port = FreePorts.Take(1)[0];
        var plain = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{port}");
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--listen-client-http-urls",
            plain
        );
        member.Start();
        await member.UntilReadyAsync();
        using var http = new HttpClient();
        (await http.GetAsync(new Uri(plain + "/health"))).StatusCode.Should().Be(HttpStatusCode.OK);
        (await PostAsync(http, plain + "/v3/maintenance/status")).StatusCode.Should().Be(HttpStatusCode.OK);
        // The gRPC port closes HTTP/1.1 connections, and the HTTP port does not serve gRPC.
        await Awaiting(() => http.GetAsync(new Uri($"http://{member.Endpoint}/health")))
            .Should()
            .ThrowExactlyAsync<HttpRequestException>();
        using var channel = new GrpcChannel("http://" + member.Endpoint, new GrpcChannelOptions { RepeatsMax = 0 });
        await channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, new CallOptions());
        using var wrong = new GrpcChannel(plain, new GrpcChannelOptions { RepeatsMax = 0 });
        await Awaiting(() =>
                wrong.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, new CallOptions())
            )
            .Should()
            .ThrowExactlyAsync<GrpcException>();
    }

    /// <summary>
    /// CVE-2018-1099 and CVE-2018-5702: a Host header that is not on the allowed list is refused, but only over plain
    /// HTTP.
    /// </summary>
    [Fact]
    public async Task HostList_RefusesOtherNames_AndNeverGrpc()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        (await AskAsync(http, member, "127.0.0.1")).Should().Be(HttpStatusCode.OK);
        (await AskAsync(http, member, "store.example:2379")).Should().Be(HttpStatusCode.OK);
        (await AskAsync(http, member, "evil.example")).Should().Be(HttpStatusCode.MisdirectedRequest);
        (await AskAsync(http, member, "localhost")).Should().Be(HttpStatusCode.MisdirectedRequest);
        using var channel = new GrpcChannel(
            "http://localhost:" + member.ClientPort.ToString(CultureInfo.InvariantCulture),
            new GrpcChannelOptions()
        );
        await channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, new CallOptions());
    }

    [Theory]
    [InlineData("store.example:port", HttpStatusCode.OK)]
    [InlineData("[store.example]:2379", HttpStatusCode.OK)]
    [InlineData(":2379", HttpStatusCode.MisdirectedRequest)]
    [InlineData("http://store.example:2379", HttpStatusCode.MisdirectedRequest)]
    [InlineData("store.example:2379,evil.example:2379", HttpStatusCode.MisdirectedRequest)]
    [InlineData("~store.example", HttpStatusCode.MisdirectedRequest)]
    public async Task HostList_JudgesTheValueAsItWasSent(string host, HttpStatusCode expected)
    {
        // Use a raw socket, because HttpClient would add a second Host header if it cannot parse the value.
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, shared.Server.ClientPort);
        var request = $"GET /version HTTP/1.1\r\nHost: {host}\r\n\r\n";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        using var answer = new StreamReader(client.GetStream());
        (await answer.ReadLineAsync()).Should().StartWith($"HTTP/1.1 {(int)expected} ");
    }

    [Fact]
    public async Task Cors_WithAList_AllowsThoseOrigins()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        foreach (
            var (origin, allowed) in new[]
            {
                ("http://two.example", "http://two.example"),
                ("http://evil.example", null),
                (null, null),
            }
        )
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri($"http://{member.Endpoint}/health"));
            if (origin is not null)
                request.Headers.Add("Origin", origin);
            using var response = await http.SendAsync(request);
            (response.Headers.TryGetValues("Access-Control-Allow-Origin", out var values) ? values.Single() : null)
                .Should()
                .Be(allowed);
        }
    }

    [Fact]
    public async Task MetricsUrls_ServeHealthAndMetricsOnly_AndTheGatewayCanBeOff()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        foreach (var path in new[] { "/metrics", "/health", "/livez", "/readyz", "/readyz/non_learner" })
            (path, (await http.GetAsync(new Uri(shared.Metrics + path))).StatusCode)
                .Should()
                .Be((path, HttpStatusCode.OK));
        foreach (var path in new[] { "/version", "/debug/vars", "/v3/kv/range", "/" })
            (path, (await http.GetAsync(new Uri(shared.Metrics + path))).StatusCode)
                .Should()
                .Be((path, HttpStatusCode.NotFound));
        (await PostAsync(http, $"http://{member.Endpoint}/v3/maintenance/status"))
            .StatusCode.Should()
            .Be(HttpStatusCode.NotFound);
    }

    [Fact]
    public async Task Metrics_AreCompressedForWhoAsks()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        foreach (
            var (accepted, encoding) in new[]
            {
                (null, null),
                ("identity", null),
                ("gzip", "gzip"),
                ("deflate, gzip;q=1.0", "gzip"),
            }
        )
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri($"http://{member.Endpoint}/metrics"));
            if (accepted is not null)
                request.Headers.TryAddWithoutValidation("Accept-Encoding", accepted);
            using var answer = await http.SendAsync(request);
            (accepted, answer.Content.Headers.ContentEncoding.SingleOrDefault()).Should().Be((accepted, encoding));
            using var body = await answer.Content.ReadAsStreamAsync();
            using var plain = new StreamReader(
                encoding is null ? body : new GZipStream(body, CompressionMode.Decompress)
            );
            (await plain.ReadToEndAsync()).Should().Contain("\netcd_server_has_leader 1\n");
        }
    }

    /// <summary>
    /// To limit floods, the server stops reading an HTTP/2 connection while too many requests have not begun as gRPC
    /// calls. The metrics port has no gRPC calls, so there that rule would cause a stall of 5 s after every 256
    /// requests.
    /// </summary>
    [Fact]
    public async Task ManyRequestsOnOneHttp2Connection_WithoutCalls_AreAnsweredWithoutAPause()
    {
        var member = shared.Server;
        using var http = new HttpClient
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Timeout = TimeSpan.FromSeconds(4),
        };
        for (var i = 0; i < 600; i++)
            (await http.GetAsync(new Uri(shared.Metrics + "/livez"))).StatusCode.Should().Be(HttpStatusCode.OK);
    }

    [Fact]
    public async Task DebugVars_ShowTheProcessAndItsRaft()
    {
        var member = shared.Server;
        using var http = new HttpClient();
        // Nothing under /debug may show a password (CVE-2021-28235, and TOB-012 of etcd's security audit).
        (await http.GetStringAsync(new Uri($"http://{member.Endpoint}/debug/vars"))).Should().NotContain("canary");
        using var variables = JsonDocument.Parse(
            await http.GetStringAsync(new Uri($"http://{member.Endpoint}/debug/vars"))
        );
        var root = variables.RootElement;
        root.EnumerateObject()
            .Select(field => field.Name)
            .Should()
            .Equal("cmdline", "file_descriptor_limit", "memstats", "raft.status");
        var raft = root.GetProperty("raft.status");
        raft.GetProperty("raftState").GetString().Should().Be("StateLeader");
        raft.GetProperty("lead").GetString().Should().Be(raft.GetProperty("id").GetString());
        (raft.GetProperty("commit").GetUInt64() > 0 && root.GetProperty("memstats").GetProperty("Alloc").GetInt64() > 0)
            .Should()
            .BeTrue();
    }

    private static async Task<HttpStatusCode> AskAsync(HttpClient http, ServerProcess member, string host)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri($"http://{member.Endpoint}/health"));
        request.Headers.Host = host;
        using var response = await http.SendAsync(request);
        return response.StatusCode;
    }

    private static async Task<HttpResponseMessage> PostAsync(HttpClient http, string url)
    {
        using var body = new StringContent("{}");
        return await http.PostAsync(new Uri(url), body);
    }
}

/// <summary>
/// One member that all read-only HTTP tests share. It sets as many HTTP-related flags as can be tested together.
/// </summary>
public sealed class SharedHttpMember : IAsyncLifetime
{
    private readonly TestFolder _folder = new();

    public SharedHttpMember()
    {
        Metrics = string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{FreePorts.Take(1)[0]}");
        Server = ServerProcess.OneMember(
            Checkout.Server,
            _folder.Combine("data"),
            "--listen-metrics-urls",
            Metrics,
            "--enable-grpc-gateway=false",
            "--host-whitelist",
            "127.0.0.1,store.example",
            "--cors",
            "http://one.example,http://two.example",
            "--discovery-password=canary1",
            "--discovery-user",
            "somebody:canary2"
        );
    }

    public ServerProcess Server { get; }

    /// <summary>The URL of --listen-metrics-urls.</summary>
    public string Metrics { get; }

    public async ValueTask InitializeAsync()
    {
        Server.Start();
        await Server.UntilReadyAsync();
    }

    public ValueTask DisposeAsync()
    {
        Server.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }
}
