using System.Net;
using System.Net.WebSockets;
using System.Text;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>A client's WebSocket to the JSON gateway. It owns its HTTP client.</summary>
internal sealed class JsonWebSocket(HttpClient http) : IDisposable
{
    private readonly ClientWebSocket _socket = new();
    private readonly CancellationTokenSource _limit = new(Timeouts.Usual);

    public static async Task<JsonWebSocket> OpenAsync(HttpClient http, string url, string? origin, Version? version)
    {
        var opened = new JsonWebSocket(http);
        var options = opened._socket.Options;
        options.HttpVersion = version ?? HttpVersion.Version11;
        options.HttpVersionPolicy = HttpVersionPolicy.RequestVersionExact;
        if (origin is not null)
            options.SetRequestHeader("Origin", origin);
        await opened._socket.ConnectAsync(new Uri(url), http, opened._limit.Token);
        return opened;
    }

    public Task SendAsync(string json) =>
        _socket.SendAsync(Encoding.UTF8.GetBytes(json), WebSocketMessageType.Text, endOfMessage: true, _limit.Token);

    public async Task<string> ReceiveAsync()
    {
        using var message = new StreamReader(WebSocketStream.CreateReadableMessageStream(_socket));
        return await message.ReadToEndAsync(_limit.Token);
    }

    public void Dispose()
    {
        _socket.Dispose();
        _limit.Dispose();
        http.Dispose();
    }
}
