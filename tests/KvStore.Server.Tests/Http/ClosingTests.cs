using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A member ends WebSockets and TLS connections as their specifications say, and lost ones quietly.</summary>
[Trait("Tier", "e2e")]
public sealed class ClosingTests
{
    [Theory]
    [InlineData("watch", """{"create_request":{"key":"YQ=="}}""")]
    [InlineData("lease/keepalive", """{"ID":"5"}""")]
    [InlineData("watch", null)]
    [InlineData("kv/range", null)]
    public async Task WebSocket_ThatTheClientCloses_EchoesTheCloseFrame(string path, string? request)
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 1 });
        using var limit = new CancellationTokenSource(Timeouts.Usual);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{cluster.Members[0].Endpoint}/v3/{path}"), limit.Token);
        if (request is not null)
        {
            var message = System.Text.Encoding.UTF8.GetBytes(request);
            await socket.SendAsync(message, WebSocketMessageType.Text, endOfMessage: true, limit.Token);
            await socket.ReceiveAsync(new byte[4096], limit.Token);
        }

        await socket.CloseAsync(WebSocketCloseStatus.EndpointUnavailable, null, limit.Token);

        socket.CloseStatus.Should().Be(WebSocketCloseStatus.EndpointUnavailable);
    }

    /// <summary>The reset races with the web server's own notice of it, so the test makes many uploads.</summary>
    [Theory]
    [InlineData("kv/put")]
    [InlineData("lease/keepalive")]
    public async Task Upload_ThatTheClientResets_LogsNoError(string path)
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 1 });
        var member = cluster.Members[0];
        var head = $"POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n";
        for (var upload = 0; upload < 100; upload++)
        {
            using var client = new Socket(SocketType.Stream, ProtocolType.Tcp) { LingerState = new(true, 0) };
            await client.ConnectAsync(IPAddress.Loopback, member.ClientPort);
            await client.SendAsync(Encoding.ASCII.GetBytes(head));
            // The answer "100 Continue" shows that the member has begun to read the body.
            (await client.ReceiveAsync(new byte[100]).WaitAsync(Timeouts.Shorter)).Should().BePositive();
        }

        await member.TerminateAsync();
        member.Process.Errors.Should().NotContain("\"level\":\"error\"");
    }

    [Fact]
    public async Task TlsConnection_ThatTheMemberCloses_EndsWithCloseNotify()
    {
        using var machine = new LocalMachine();
        await machine.StartAsync();

        var messages = await machine.ShellAsync(
            """
            printf 'GET /version HTTP/1.0\r\n\r\n' |
              openssl s_client -quiet -msg -connect "${KVCTL_ENDPOINTS#https://}" -cert "$KVCTL_CERT" -key "$KVCTL_KEY"
            """
        );

        messages.Should().Contain("etcdserver").And.MatchRegex("<<< .*close_notify");
    }
}
