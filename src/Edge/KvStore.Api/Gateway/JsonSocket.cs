using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Api;

/// <summary>
/// A gateway request over a WebSocket, as in the proxy in front of etcd's gateway. Each message of the client is one
/// JSON value of a POST, and each line of the answer is one message. The token may be the second subprotocol, after
/// "Bearer", because web pages cannot set headers.
/// </summary>
internal static class JsonSocket
{
    /// <summary>
    /// The server hashes this text with the client's key, which proves that it supports WebSockets (RFC 6455, 1.3).
    /// </summary>
    private const string KeySuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

    private const string Protocol = "websocket";
    private const string Version = "13";
    private const string TokenProtocol = "Bearer";

    private const int ReceiveBytes = 4096;

    /// <summary>How long the last message and our close frame may wait for a client that does not read.</summary>
    private static readonly TimeSpan _sendTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long to wait for the client's close frame (RFC 6455, 7.1.2), which takes one round trip.</summary>
    private static readonly TimeSpan _closeTimeout = TimeSpan.FromSeconds(2);

    public static bool IsAskedFor(HttpRequest request) =>
        request.Headers.SecWebSocketVersion == Version && (IsUpgrade(request) || ConnectOf(request) is not null);

    /// <summary>
    /// Runs the WebSocket as a POST until its answer ends or the client disconnects. Requires <see cref="IsAskedFor"/>.
    /// </summary>
    public static async Task AnswerAsync(HttpContext http, Func<HttpContext, Task> answer)
    {
        var token = Token(http.Request.Headers);
        using var socket = await AcceptAsync(http, token is not null).ConfigureAwait(false);
        using var wait = HalfClose.EndsWait(http);
        // Cancelling a send or a receive aborts the socket. So the call has a token of its own, and can end first.
        using var aborted = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(aborted.Token);
        using var closing = ended.Token.Register(() => aborted.CancelAfter(_sendTimeout));
        var requests = new Pipe();
        var receiving = ReceiveAsync(socket, requests.Writer, ended, aborted.Token);
        var lines = new SocketLines(socket, aborted.Token);
        try
        {
            await using (lines.ConfigureAwait(false))
            {
                await answer(Post(http, token, requests.Reader, lines, ended.Token)).ConfigureAwait(false);
            }

            if (socket.State is WebSocketState.Open or WebSocketState.CloseReceived)
                await TryCloseAsync(socket, aborted.Token).ConfigureAwait(false);
        }
        finally
        {
            // The receiver uses the pipe and the objects that are disposed here. So wait for it first, also when the
            // answer failed because the client disconnected. It ends with the client's close frame, or at the timeout.
            await requests.Reader.CompleteAsync().ConfigureAwait(false);
            await ended.CancelAsync().ConfigureAwait(false);
            aborted.CancelAfter(_closeTimeout);
            await receiving.ConfigureAwait(false);
        }
    }

    /// <summary>Whether the request opens a WebSocket over HTTP/1.1.</summary>
    private static bool IsUpgrade(HttpRequest request) =>
        HttpMethods.IsGet(request.Method)
        && request.Headers.SecWebSocketKey.Count == 1
        && request.Headers.Upgrade.ToString().Equals(Protocol, StringComparison.OrdinalIgnoreCase)
        && request.HttpContext.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true };

    /// <summary>
    /// The CONNECT that opens a WebSocket over HTTP/2 (RFC 8441), or null. Kestrel always announces this way, and
    /// browsers then use no other.
    /// </summary>
    private static IHttpExtendedConnectFeature? ConnectOf(HttpRequest request) =>
        request.HttpContext.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true } connect
        && Protocol.Equals(connect.Protocol, StringComparison.OrdinalIgnoreCase)
            ? connect
            : null;

    private static string? Token(IHeaderDictionary headers)
    {
        var protocols = headers.SecWebSocketProtocol.ToString().Split(',', StringSplitOptions.TrimEntries);
        return protocols is [TokenProtocol, var token] ? token : null;
    }

    private static async Task<WebSocket> AcceptAsync(HttpContext http, bool hasToken)
    {
        if (hasToken)
            http.Response.Headers.SecWebSocketProtocol = TokenProtocol;
        var stream = ConnectOf(http.Request) is { } connect
            ? await connect.AcceptAsync().ConfigureAwait(false)
            : await UpgradeAsync(http).ConfigureAwait(false);
        return WebSocket.CreateFromStream(
            stream,
            new WebSocketCreationOptions { IsServer = true, SubProtocol = hasToken ? TokenProtocol : null }
        );
    }

    private static Task<Stream> UpgradeAsync(HttpContext http)
    {
        var response = http.Response.Headers;
        response.Connection = "Upgrade";
        response.Upgrade = Protocol;
        response.SecWebSocketAccept = AcceptOf(http.Request.Headers.SecWebSocketKey.ToString());
        return http.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
    }

#pragma warning disable CA5350 // The protocol says SHA-1; nothing is kept secret by it.
    private static string AcceptOf(string key) =>
        Convert.ToBase64String(SHA1.HashData(Encoding.ASCII.GetBytes(key + KeySuffix)));
#pragma warning restore CA5350

    /// <summary>The same request as a POST. Its body and its answer are the messages of the socket.</summary>
    private static DefaultHttpContext Post(
        HttpContext http,
        string? token,
        PipeReader body,
        Stream answer,
        CancellationToken ended
    )
    {
        IHeaderDictionary headers = new HeaderDictionary();
        foreach (var (name, value) in http.Request.Headers)
            headers[name] = value;
        if (token is not null)
            headers.Authorization = $"{TokenProtocol} {token}";
        var features = new FeatureCollection(http.Features);
        features.Set<IHttpRequestFeature>(
            new HttpRequestFeature
            {
                Method = HttpMethods.Post,
                Scheme = http.Request.Scheme,
                Path = http.Request.Path,
                QueryString = http.Request.QueryString.Value ?? "",
                Protocol = http.Request.Protocol,
                Headers = headers,
            }
        );
        features.Set<IRequestBodyPipeFeature>(new Body(body));
        features.Set<IHttpResponseFeature>(new HttpResponseFeature());
        features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(answer));
        features.Set<IHttpRequestLifetimeFeature>(new Lifetime(http) { RequestAborted = ended });
        return new DefaultHttpContext(features);
    }

    /// <summary>
    /// Reads the client's messages. The call ends when the client closes the socket or disconnects, because a WebSocket
    /// has no half-close.
    /// </summary>
    private static async Task ReceiveAsync(
        WebSocket socket,
        PipeWriter requests,
        CancellationTokenSource ended,
        CancellationToken aborted
    )
    {
        try
        {
            var isCallReading = true;
            while (true)
            {
                var received = await socket
                    .ReceiveAsync(requests.GetMemory(ReceiveBytes), aborted)
                    .ConfigureAwait(false);
                if (received.MessageType == WebSocketMessageType.Close)
                    break;
                if (!isCallReading)
                    continue;
                requests.Advance(received.Count);
                if (received.EndOfMessage)
                    requests.Write("\n"u8);
                // While the pipe is full, this flush pauses reading from the client.
                isCallReading = !(await requests.FlushAsync(aborted).ConfigureAwait(false)).IsCompleted;
            }

            await ended.CancelAsync().ConfigureAwait(false);
        }
        catch (Exception gone) when (gone is OperationCanceledException or WebSocketException or IOException)
        {
            await ended.CancelAsync().ConfigureAwait(false);
        }

        await requests.CompleteAsync().ConfigureAwait(false);
    }

    private static async Task TryCloseAsync(WebSocket socket, CancellationToken cancellationToken)
    {
        try
        {
            await socket
                .CloseOutputAsync(socket.CloseStatus ?? WebSocketCloseStatus.NormalClosure, null, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception gone) when (gone is OperationCanceledException or WebSocketException or IOException)
        {
            // The client is gone, so there is nothing to send.
        }
    }

    /// <summary>
    /// The lifetime of the emulated POST: it ends with the socket's messages, and aborting it aborts the connection.
    /// </summary>
    private sealed class Lifetime(HttpContext socket) : IHttpRequestLifetimeFeature
    {
        public CancellationToken RequestAborted { get; set; }

        public void Abort() => socket.Abort();
    }

    private sealed class Body(PipeReader reader) : IRequestBodyPipeFeature
    {
        public PipeReader Reader => reader;
    }
}
