using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// CVE-2018-16886: over JSON, a client certificate never identifies a user, and the gateway refuses it with the reason.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class GatewayTlsTests
{
    [Fact]
    public async Task Certificate_WithAName_IsNoUserOverJson()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(1);
        var member = cluster.Members[0];
        using var http = Client(cluster);
        (await PostAsync(http, member, "/v3/kv/put", """{"key":"YQ=="}""")).Status.Should().Be(HttpStatusCode.OK);
        await PostAsync(http, member, "/v3/auth/role/add", """{"name":"root"}""");
        foreach (var user in new[] { "root", "client" })
        {
            await PostAsync(
                http,
                member,
                "/v3/auth/user/add",
                $$$"""{"name":"{{{user}}}","options":{"no_password":true}}"""
            );
            await PostAsync(http, member, "/v3/auth/user/grant", $$"""{"user":"{{user}}","role":"root"}""");
        }

        (await PostAsync(http, member, "/v3/auth/enable", "{}")).Status.Should().Be(HttpStatusCode.OK);
        // The same certificate identifies the user "client" over gRPC, but no user over JSON.
        using var channel = cluster.Connect(member);
        var list = await channel.UnaryAsync(
            GrpcPaths.UserList,
            new AuthUserListRequest(),
            AuthUserListResponse.Parser,
            new CallOptions()
        );
        list.Users.Should().Equal("client", "root");
        foreach (var path in new[] { "/v3/auth/user/list", "/v3beta/auth/user/list", "/v3/kv/range" })
        {
            var (status, body) = await PostAsync(http, member, path, "{}");
            (status, body)
                .Should()
                .Be(
                    (
                        HttpStatusCode.BadRequest,
                        "CommonName of client sending a request against gateway will be ignored and not used as expected\n"
                    )
                );
        }

        using var health = await http.GetAsync(new Uri($"https://{member.Endpoint}/health"));
        health.StatusCode.Should().Be(HttpStatusCode.OK);
    }

    internal static HttpClient Client(ProcessCluster cluster)
    {
        var tls = cluster.ClientTls();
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
}
