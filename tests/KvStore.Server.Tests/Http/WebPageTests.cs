using System.Net;
using System.Net.WebSockets;
using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// CVE-2018-1099 and CVE-2018-5702: the requests that a browser sends for a web page without asking the server first.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class WebPageTests
{
    private const string Listed = "http://listed.example:8080";

    [Fact]
    public async Task Page_OfAnotherOriginOrHost_NeitherWritesNorReads()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--cors",
            Listed,
            "--host-whitelist",
            "127.0.0.1"
        );
        member.Start();
        await member.UntilReadyAsync();

        // A sandboxed frame has the origin "null". After DNS rebinding, a page has the server's own origin.
        foreach (
            var origin in new[]
            {
                "http://other.example",
                "null",
                "http://listed.example",
                Listed + ".other.example",
                $"http://{member.Endpoint}",
            }
        )
        {
            (await PutAsync(member, "v3", origin)).Status.Should().Be(HttpStatusCode.Forbidden, origin);
            (await PutAsync(member, "v3beta", origin)).Status.Should().Be(HttpStatusCode.Forbidden, origin);
            (await OpenSocketAsync(member, origin)).Should().Be(HttpStatusCode.Forbidden, origin);
        }

        (await PutAsync(member, "v3", origin: null, host: "rebound.example"))
            .Status.Should()
            .Be(HttpStatusCode.MisdirectedRequest);

        (await PutAsync(member, "v3", Listed)).Body.Should().Contain("\"revision\":\"2\"", "it is the first write");
        (await PutAsync(member, "v3", origin: null)).Body.Should().Contain("\"revision\":\"3\"");
        (await OpenSocketAsync(member, Listed)).Should().Be(HttpStatusCode.SwitchingProtocols);
    }

    private static async Task<(HttpStatusCode Status, string Body)> PutAsync(
        ServerProcess member,
        string version,
        string? origin,
        string? host = null
    )
    {
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(
            HttpMethod.Post,
            new Uri($"http://{member.Endpoint}/{version}/kv/put")
        );
        request.Content = new StringContent("""{"key":"aw=="}""", Encoding.UTF8, "text/plain");
        request.Headers.Host = host;
        if (origin is not null)
            request.Headers.Add("Origin", origin);
        using var response = await http.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    private static async Task<HttpStatusCode> OpenSocketAsync(ServerProcess member, string origin)
    {
        using var socket = new ClientWebSocket();
        socket.Options.CollectHttpResponseDetails = true;
        socket.Options.SetRequestHeader("Origin", origin);
        await socket
            .ConnectAsync(new Uri($"ws://{member.Endpoint}/v3/watch"), CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        return socket.HttpStatusCode;
    }
}
