using System.Net;
using System.Net.Security;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A client certificate logs in over JSON as it does over gRPC, but never for a web page or behind the gRPC proxy. The
/// user "shop" may use the keys below "shop/", "root" has the password "secret", and "stranger" is no user.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class GatewayTlsTests : IAsyncLifetime
{
    private const string Denied = "etcdserver: permission denied";
    private const string NoUser = "etcdserver: user name is empty";
    private const string Page = "https://page.example";

    private readonly TestFolder _folder = new();
    private ProcessCluster _cluster = null!;

    private ServerProcess Member => _cluster.Members[0];

    private string RevocationList => _folder.Combine("crl.pem");

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(RevocationList, RevocationLists.Empty);
        _cluster = await ProcessCluster.StartWithTlsAsync(
            1,
            "--bcrypt-cost=4",
            $"--client-crl-file={RevocationList}",
            $"--audit-log={_folder.Combine("audit.log")}"
        );
        foreach (var name in new[] { "root", "shop", "stranger" })
            await TestCertificates.MakeAsync(_cluster.Certificates, "client", name);
        var range = $$"""{"permType":"READWRITE","key":"{{Base64("shop/")}}","range_end":"{{Base64("shop0")}}"}""";
        (string Path, string Body)[] steps =
        [
            ("user/add", """{"name":"root","password":"secret"}"""),
            ("user/grant", """{"user":"root","role":"root"}"""),
            ("user/add", """{"name":"shop","options":{"no_password":true}}"""),
            ("role/add", """{"name":"shop"}"""),
            ("role/grant", $$"""{"name":"shop","perm":{{range}}}"""),
            ("user/grant", """{"user":"shop","role":"shop"}"""),
            ("enable", "{}"),
        ];
        using var http = Client(_cluster);
        foreach (var (path, body) in steps)
            (await PostAsync(http, Member, "/v3/auth/" + path, body)).Status.Should().Be(HttpStatusCode.OK, path);
    }

    public ValueTask DisposeAsync()
    {
        _cluster?.Dispose();
        _folder.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Certificate_OfAUser_HasThatUsersPermissions_AndItsNameInTheAuditTrail()
    {
        (await PutAsync("shop", "shop/a")).Should().Be("OK");
        (await PutAsync("shop", "other")).Should().Be(Denied);
        (await PutBySocketAsync("shop", "shop/b", origin: null)).Should().Be("OK");
        (await PutBySocketAsync("shop", "other", origin: null)).Should().Be(Denied);
        // Node.js and PowerShell send these headers, but are no browsers.
        (await PutAsync("shop", "shop/c", ("Sec-Fetch-Mode", "cors"), ("User-Agent", "Mozilla/5.0 PowerShell/7.4")))
            .Should()
            .Be("OK");
        // The lock service calls the key service in memory.
        using var http = Client(_cluster, "shop");
        var locked = await PostAsync(http, Member, "/v3beta/lock/lock", $$"""{"name":"{{Base64("shop/lock")}}"}""");
        OutcomeOf(locked.Body).Should().Be("OK");
        var refused = await PostAsync(http, Member, "/v3beta/lock/lock", $$"""{"name":"{{Base64("lock")}}"}""");
        OutcomeOf(refused.Body).Should().Be(Denied);

        (await AuditedCallersAsync()).Should().Equal(Enumerable.Repeat("shop by shop", 5));
    }

    [Fact]
    public async Task Certificate_WithoutAUser_IsRefusedAsOverGrpc_WhateverTheHeadersClaim()
    {
        (await PutByGrpcAsync(Member, "stranger", [])).Should().Be(Denied);
        (await PutAsync("stranger", "shop/a")).Should().Be(Denied);
        foreach (var header in new[] { "X-Forwarded-Client-Cert", "X-Remote-User", "Grpc-Metadata-User" })
            (await PutAsync("stranger", "shop/a", (header, "root"))).Should().Be(Denied, header);
    }

    [Fact]
    public async Task Token_BesideACertificate_DecidesAlone_AlsoForAPage()
    {
        using var http = Client(_cluster, "shop");
        http.DefaultRequestHeaders.Add("Origin", Page);
        var login = await PostAsync(http, Member, "/v3/auth/authenticate", """{"name":"root","password":"secret"}""");
        var token = (string)JsonNode.Parse(login.Body)!["token"]!;

        (await PutAsync("shop", "other", ("Authorization", token))).Should().Be("OK");
        (await PutAsync("shop", "other", ("Authorization", token), ("Origin", Page))).Should().Be("OK");
        (await PutAsync("root", "other", ("Authorization", "wrong"))).Should().Be("etcdserver: invalid auth token");

        (await AuditedCallersAsync()).Should().StartWith(["root by shop", "root by shop"]);
    }

    [Fact]
    public async Task Certificate_ThatIsRevoked_LogsNobodyIn()
    {
        (await PutAsync("shop", "shop/a")).Should().Be("OK");

        await File.WriteAllTextAsync(RevocationList + ".new", RevocationLists.Of(Pem("shop.crt")));
        File.Move(RevocationList + ".new", RevocationList, overwrite: true);

        await Awaiting(() => PutAsync("shop", "shop/a")).Should().ThrowAsync<HttpRequestException>();
        (await PutAsync("root", "shop/a")).Should().Be("OK");
    }

    [Fact]
    public async Task Page_WithTheCertificateOfRoot_IsNoUser()
    {
        (string Name, string Value)[] signs =
        [
            ("Origin", Page),
            ("Origin", "null"),
            ("Origin", _cluster.Url(Member)),
            ("Referer", Page + "/form"),
            ("Sec-Fetch-Site", "cross-site"),
            ("User-Agent", "Mozilla/5.0 (X11; Linux x86_64; rv:68.0) Gecko/20100101 Firefox/68.0"),
        ];
        foreach (var sign in signs)
            (await PutAsync("root", "shop/a", sign)).Should().Be(NoUser, sign.Name);
        (await PutAsync("root", "shop/a", ("Origin", Page), ("Grpc-Metadata-Origin", ""))).Should().Be(NoUser);
        using var http = Client(_cluster, "root");
        http.DefaultRequestHeaders.Add("Origin", Page);
        var locked = await PostAsync(http, Member, "/v3/lock/lock", $$"""{"name":"{{Base64("lock")}}"}""");
        OutcomeOf(locked.Body).Should().Be(NoUser);

        (await AuditedCallersAsync()).Should().NotBeEmpty().And.AllBe(" by root");
        Member.Process.Errors.Should().Contain("CertificateFromWebPage");
    }

    [Fact]
    public async Task WebSocket_OfAPage_IsNoUser() =>
        (await PutBySocketAsync("root", "shop/a", Page)).Should().Be(NoUser);

    /// <summary>Over HTTP/2, a page's script can send the bytes of a gRPC call.</summary>
    [Fact]
    public async Task GrpcCall_OfAPage_IsNoUser() =>
        (await PutByGrpcAsync(Member, "root", new Metadata { { "sec-fetch-site", "cross-site" } })).Should().Be(NoUser);

    [Fact]
    public async Task GrpcCall_OfAProgramWithOriginAndReferer_KeepsItsLogin()
    {
        var headers = new Metadata { { "origin", "billing" }, { "referer", Page } };

        (await PutByGrpcAsync(Member, "shop", headers)).Should().Be("OK");

        // The lock service calls the key service in memory.
        var options = new GrpcChannelOptions { Tls = _cluster.ClientTls(name: "shop") };
        using var channel = new GrpcChannel($"https://{Member.Endpoint}", options);
        var request = new LockRequest { Name = ByteString.CopyFromUtf8("shop/lock") };
        var call = new CallOptions { Headers = headers };
        var locked = await channel.UnaryAsync(GrpcPaths.Lock, request, LockResponse.Parser, call);
        locked.Key.ToStringUtf8().Should().StartWith("shop/lock/");
    }

    [Fact]
    public async Task Proxies_LendNobodyTheirCertificate()
    {
        // The gRPC proxy refuses to start with a named certificate, so root's takes the place of a nameless one.
        const string Nameless =
            "req -x509 -CA ca.crt -CAkey ca.key -key root.key -subj /O=proxy -addext basicConstraints=CA:FALSE -out proxy.crt";
        var made = await ChildProcess.RunAsync("env", ["-C", _cluster.Certificates, "openssl", .. Nameless.Split(' ')]);
        made.ExitCode.Should().Be(0, made.Errors);
        var proxy = StartProxy(
            "grpc-proxy",
            $"--endpoints={_cluster.Url(Member)}",
            $"--cacert={Pem("ca.crt")}",
            $"--cert={Pem("proxy.crt")}",
            $"--key={Pem("root.key")}",
            $"--cert-file={Pem("m1.crt")}",
            $"--key-file={Pem("m1.key")}"
        );
        var gateway = StartProxy("gateway", $"--endpoints={Member.Endpoint}");
        await proxy.UntilLoggedAsync("started gRPC proxy");
        await gateway.UntilLoggedAsync("ready to proxy client requests");
        File.Copy(Pem("root.crt"), Pem("proxy.crt"), overwrite: true);

        using var shop = Client(_cluster, "shop");
        (await PutByGrpcAsync(proxy, "stranger", [])).Should().Be(NoUser);
        (await PostAsync(shop, proxy, "/v3/kv/put", Put("other"))).Status.Should().Be(HttpStatusCode.NotFound);
        // TLS passes through the gateway, so the member sees the client's own certificate.
        OutcomeOf((await PostAsync(shop, gateway, "/v3/kv/put", Put("shop/a"))).Body).Should().Be("OK");
        OutcomeOf((await PostAsync(shop, gateway, "/v3/kv/put", Put("other"))).Body).Should().Be(Denied);
    }

    internal static HttpClient Client(ProcessCluster cluster, string name = "client")
    {
        var tls = cluster.ClientTls(name: name);
        // The certificates are not disposed, because the handler uses them until the test ends.
        var certificate = X509Certificate2.CreateFromPemFile(tls.CertificateFile!, tls.KeyFile);
        var handler = new SocketsHttpHandler
        {
            SslOptions = new SslClientAuthenticationOptions
            {
                ClientCertificates = [certificate],
                CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust,
                    CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(tls.CaFile!) },
                    RevocationMode = X509RevocationMode.NoCheck,
                },
            },
        };
        return new HttpClient(handler);
    }

    internal static async Task<(HttpStatusCode Status, string Body)> PostAsync(
        HttpClient http,
        ServerProcess member,
        string path,
        string body
    )
    {
        using var content = new StringContent(body);
        using var response = await http.PostAsync(new Uri($"https://{member.Endpoint}{path}"), content);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    private ServerProcess StartProxy(string command, params string[] flags)
    {
        var port = FreePorts.Take(1)[0];
        string[] words = [command, "start", $"--listen-addr=127.0.0.1:{port}", .. flags];
        var proxy = _cluster.Own(new ServerProcess(Checkout.Server, command, port, 0, words));
        proxy.Start();
        return proxy;
    }

    /// <summary>Posts plain text on a new connection, as a form can. Returns "OK" or the error.</summary>
    private async Task<string> PutAsync(string certificate, string key, params (string Name, string Value)[] headers)
    {
        using var http = Client(_cluster, certificate);
        foreach (var (name, value) in headers)
            http.DefaultRequestHeaders.TryAddWithoutValidation(name, value).Should().BeTrue();
        return OutcomeOf((await PostAsync(http, Member, "/v3/kv/put", Put(key))).Body);
    }

    private async Task<string> PutBySocketAsync(string certificate, string key, string? origin)
    {
        using var limit = new CancellationTokenSource(Timeouts.Usual);
        using var http = Client(_cluster, certificate);
        using var socket = new ClientWebSocket();
        if (origin is not null)
            socket.Options.SetRequestHeader("Origin", origin);
        await socket.ConnectAsync(new Uri($"wss://{Member.Endpoint}/v3/kv/put"), http, limit.Token);
        await socket.SendAsync(
            Encoding.UTF8.GetBytes(Put(key)),
            WebSocketMessageType.Text,
            endOfMessage: true,
            limit.Token
        );
        using var answer = new StreamReader(WebSocketStream.CreateReadableMessageStream(socket));
        return OutcomeOf(await answer.ReadToEndAsync(limit.Token));
    }

    private async Task<string> PutByGrpcAsync(ServerProcess server, string certificate, Metadata headers)
    {
        var options = new GrpcChannelOptions { Tls = _cluster.ClientTls(name: certificate) };
        using var channel = new GrpcChannel($"https://{server.Endpoint}", options);
        var request = new PutRequest { Key = ByteString.CopyFromUtf8("shop/a") };
        try
        {
            await channel.UnaryAsync(GrpcPaths.Put, request, PutResponse.Parser, new CallOptions { Headers = headers });
            return "OK";
        }
        catch (GrpcException refused)
        {
            return refused.Status.Message;
        }
    }

    /// <summary>Stops the member, and returns "USER by CERTIFICATE" for each put in its audit trail.</summary>
    private async Task<List<string>> AuditedCallersAsync()
    {
        await Member.TerminateAsync();
        var lines = await File.ReadAllLinesAsync(_folder.Combine("audit.log"));
        return lines
            .Select(static line => JsonNode.Parse(line)!)
            .Where(static line => ((string?)line["method"])?.EndsWith("Put", StringComparison.Ordinal) == true)
            .Select(static line => $"{line["user"]} by {line["certificate"]}")
            .ToList();
    }

    private string Pem(string name) => Path.Combine(_cluster.Certificates, name);

    private static string Put(string key) => $$"""{"key":"{{Base64(key)}}"}""";

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private static string OutcomeOf(string body)
    {
        var answer = JsonNode.Parse(body)!;
        return answer["header"] is null ? (string)answer["message"]! : "OK";
    }
}
