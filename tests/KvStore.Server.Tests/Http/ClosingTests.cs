using System.Net.WebSockets;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A member ends WebSockets and TLS connections as their specifications say.</summary>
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
