using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;
using KvStore.Grpc.Server;
using KvStore.Testing;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Tests;

/// <summary>A <see cref="GrpcHost"/> with or without TLS, for tests that write the bytes of HTTP themselves.</summary>
internal sealed class WireHost : IAsyncDisposable
{
    private readonly Channel<string> _refusals = Channel.CreateUnbounded<string>();
    private CertificateFolder? _certificates;
    private GrpcHost _host = null!;

    /// <summary>The reasons for refusals that the server has logged.</summary>
    public ChannelReader<string> Refusals => _refusals.Reader;

    public static async Task<WireHost> StartAsync(bool tls, RequestDelegate answer, GrpcKestrelOptions? limits = null)
    {
        var wire = new WireHost();
        TlsServerOptions? files = null;
        if (tls)
        {
            wire._certificates = new CertificateFolder();
            wire._certificates.Sign("server", forClient: false);
            files = new TlsServerOptions
            {
                CertificateFile = wire._certificates.PathOf("server.pem"),
                KeyFile = wire._certificates.PathOf("server.key"),
            };
        }

        wire._host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: limits,
            tls: files,
            rest: answer,
            onRefused: cause => wire._refusals.Writer.TryWrite(cause)
        );
        return wire;
    }

    /// <summary>Answers with the text, one byte per character.</summary>
    public static Task WriteAsync(HttpContext http, string text)
    {
        http.Response.ContentLength = text.Length;
        return http.Response.Body.WriteAsync(Encoding.Latin1.GetBytes(text)).AsTask();
    }

    /// <summary>The headers of a GET in HTTP/2, without an authority.</summary>
    public static byte[] Get(string path) => [0x82, 0x86, .. Http2Wire.Literal(":path", path)];

    /// <summary>Sends a request without a body, and returns the body of its answer.</summary>
    public static async Task<string> AskAsync(Http2Wire client, int stream, byte[] headers)
    {
        await client.SendAsync([
            .. Http2Wire.Headers(stream, headers),
            .. Http2Wire.Frame(Http2Frame.Data, Http2Frame.EndStream, stream, []),
        ]);
        var body = new StringBuilder();
        while (true)
        {
            var frame = await client.ReadAsync();
            Assert.True(frame is { Type: not Http2Frame.GoAway }, "the connection has ended");
            Assert.True(frame.Stream <= stream, "a frame of a stream that the client has not opened");
            if (frame.Stream != stream)
                continue;
            Assert.NotEqual(Http2Frame.ResetStream, frame.Type);
            if (frame.Type == Http2Frame.Data)
                body.Append(Encoding.Latin1.GetString(frame.Payload));
            if (frame.Type <= Http2Frame.Headers && (frame.Flags & Http2Frame.EndStream) != 0)
                return body.ToString();
        }
    }

    public async Task<Http2Wire> ConnectHttp2Async()
    {
        var client = await Http2Wire.ConnectAsync(_host.Port, tls: _certificates is not null);
        await client.SendAsync(Http2Wire.Hello);
        return client;
    }

    /// <summary>Sends HTTP/1 and closes the sending side, as `nc -N` does. Returns all that the server sends.</summary>
    /// <param name="request">One byte per character.</param>
    public async Task<string> PipeAsync(string request)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _host.Port);
        await using Stream stream = _certificates is null ? client.GetStream() : await HandshakeAsync(client);
        await stream.WriteAsync(Encoding.Latin1.GetBytes(request));
        if (stream is SslStream ssl)
            await ssl.ShutdownAsync();
        client.Client.Shutdown(SocketShutdown.Send);
        using var reader = new StreamReader(stream, Encoding.Latin1);
        return await reader.ReadToEndAsync().WaitAsync(Timeouts.Shorter);
    }

    public async Task<Socket> ConnectAsync()
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, _host.Port);
        return socket;
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        _certificates?.Dispose();
    }

    private static async Task<SslStream> HandshakeAsync(TcpClient client)
    {
#pragma warning disable CA5359 // These tests do not check the server's certificate.
        var ssl = new SslStream(client.GetStream(), leaveInnerStreamOpen: false, static (_, _, _, _) => true);
#pragma warning restore CA5359
        await ssl.AuthenticateAsClientAsync("localhost");
        return ssl;
    }
}
