using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;

namespace KvStore.Testing;

/// <summary>
/// A client that speaks HTTP/2 frame by frame, to send what no client library would, and to hold many connections
/// cheaply. Data sent after the server closes the connection is silently dropped, because most tests expect the close.
/// </summary>
public sealed class Http2Wire : IDisposable
{
    private readonly TcpClient _socket;
    private readonly Stream _stream;

    private Http2Wire(TcpClient socket, Stream stream)
    {
        _socket = socket;
        _stream = stream;
    }

    public static byte[] Preface { get; } = Encoding.ASCII.GetBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

    /// <summary>
    /// A client's first bytes: the preface, default settings, and a connection window too large to run out.
    /// </summary>
    public static byte[] Hello { get; } =
    [.. Preface, .. Frame(Http2Frame.Settings, 0, 0, []), .. Frame(Http2Frame.WindowUpdate, 0, 0, [0x7f, 0, 0, 0])];

    /// <summary>Connects to a loopback port. With TLS, any server certificate is accepted.</summary>
    public static async Task<Http2Wire> ConnectAsync(int port, bool tls = false)
    {
        var socket = new TcpClient { NoDelay = true };
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port).ConfigureAwait(false);
            if (!tls)
                return new Http2Wire(socket, socket.GetStream());
            var ssl = new SslStream(socket.GetStream());
            await ssl.AuthenticateAsClientAsync(
                    new SslClientAuthenticationOptions
                    {
                        TargetHost = "localhost",
                        ApplicationProtocols = [SslApplicationProtocol.Http2],
#pragma warning disable CA5359 // The certificate is not what is tested.
                        RemoteCertificateValidationCallback = static (_, _, _, _) => true,
#pragma warning restore CA5359
                    }
                )
                .ConfigureAwait(false);
            return new Http2Wire(socket, ssl);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Connects to a loopback port. Returns null if the server refuses or resets the connection.</summary>
    public static async Task<Http2Wire?> TryConnectAsync(int port)
    {
        try
        {
            return await ConnectAsync(port).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return null;
        }
    }

    public static byte[] Frame(byte type, byte flags, int stream, byte[] payload)
    {
        var frame = new byte[9 + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame, payload.Length << 8);
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        payload.CopyTo(frame, 9);
        return frame;
    }

    /// <summary>
    /// Encodes the headers of a gRPC call with HPACK: method and scheme from the static table, and the other headers as
    /// literals without indexing.
    /// </summary>
    public static byte[] Head(string path) =>
        [
            0x83,
            0x86,
            .. Literal(":path", path),
            .. Literal(":authority", "x"),
            .. Literal("content-type", "application/grpc"),
            .. Literal("te", "trailers"),
        ];

    /// <summary>Encodes a header as an HPACK literal without indexing.</summary>
    public static byte[] Literal(string name, string value) => [0, .. Text(name), .. Text(value)];

    /// <summary>The headers that begin a stream, in as many frames as they need.</summary>
    public static byte[] Headers(int stream, byte[] block)
    {
        const int PayloadMax = 16 * 1024;
        var frames = new List<byte>();
        for (var at = 0; at < block.Length; at += PayloadMax)
        {
            var end = Math.Min(at + PayloadMax, block.Length);
            frames.AddRange(
                Frame(
                    at == 0 ? Http2Frame.Headers : Http2Frame.Continuation,
                    end == block.Length ? Http2Frame.EndHeaders : (byte)0,
                    stream,
                    block[at..end]
                )
            );
        }

        return [.. frames];
    }

    /// <summary>A message with gRPC's prefix.</summary>
    public static byte[] Message(byte[] message)
    {
        var framed = new byte[5 + message.Length];
        BinaryPrimitives.WriteInt32BigEndian(framed.AsSpan(1), message.Length);
        message.CopyTo(framed, 5);
        return framed;
    }

    /// <summary>Encodes a gRPC call with one message. Unless the message is the last, the stream stays open.</summary>
    public static byte[] Call(int stream, string path, byte[] message, bool isLast = true) =>
        [
            .. Frame(Http2Frame.Headers, Http2Frame.EndHeaders, stream, Head(path)),
            .. Frame(Http2Frame.Data, isLast ? Http2Frame.EndStream : (byte)0, stream, Message(message)),
        ];

    /// <summary>Sends the bytes. Returns false if the connection is closed.</summary>
    public async Task<bool> SendAsync(byte[] bytes, CancellationToken cancellationToken = default)
    {
        try
        {
            await _stream.WriteAsync(bytes, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (Exception cut) when (cut is IOException or InvalidOperationException)
        {
            return false;
        }
    }

    /// <summary>The next frame; null when the connection has ended.</summary>
    public async Task<Http2Frame?> ReadAsync()
    {
        try
        {
            var head = new byte[9];
            await _stream.ReadExactlyAsync(head).AsTask().WaitAsync(Timeouts.Shorter).ConfigureAwait(false);
            var payload = new byte[(head[0] << 16) | (head[1] << 8) | head[2]];
            await _stream.ReadExactlyAsync(payload).AsTask().WaitAsync(Timeouts.Shorter).ConfigureAwait(false);
            return new Http2Frame(
                head[3],
                head[4],
                BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(5)) & int.MaxValue,
                payload
            );
        }
        catch (Exception ended) when (ended is IOException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>Reads until a frame of that type has come, and fails when the connection ends before.</summary>
    public async Task<Http2Frame> UntilAsync(byte type)
    {
        while (await ReadAsync().ConfigureAwait(false) is { } frame)
        {
            if (frame.Type == type)
                return frame;
        }

        throw new EndOfStreamException($"the connection ended before a frame of type {type}");
    }

    /// <summary>Reads until the call on the stream has been answered to its end.</summary>
    public async Task UntilAnsweredAsync(int stream)
    {
        while (await ReadAsync().ConfigureAwait(false) is { } frame)
        {
            if (frame.Stream == stream && frame.Type <= Http2Frame.Headers && (frame.Flags & Http2Frame.EndStream) != 0)
                return;
        }

        throw new EndOfStreamException($"the connection ended before stream {stream} was answered");
    }

    // Encodes an HPACK string, whose length is an integer with a 7-bit prefix (RFC 7541, sections 5.1 and 5.2).
    private static byte[] Text(string text)
    {
        const int Prefix = 127;
        var length = new List<byte> { (byte)Math.Min(text.Length, Prefix) };
        if (text.Length >= Prefix)
        {
            var rest = text.Length - Prefix;
            for (; rest >= 128; rest >>= 7)
                length.Add((byte)(rest & 127 | 128));
            length.Add((byte)rest);
        }

        return [.. length, .. Encoding.Latin1.GetBytes(text)];
    }

    public void HalfClose()
    {
        try
        {
            _socket.Client.Shutdown(SocketShutdown.Send);
        }
        catch (SocketException)
        {
            // The server has already closed the connection.
        }
    }

    /// <summary>Reads until the server closes.</summary>
    public async Task DrainAsync()
    {
        try
        {
            var buffer = new byte[64 * 1024];
            while (await _stream.ReadAsync(buffer).AsTask().WaitAsync(Timeouts.Shorter).ConfigureAwait(false) > 0)
            {
                // Discard the server's bytes.
            }
        }
        catch (Exception closed) when (closed is IOException or InvalidOperationException)
        {
            // A reset connection counts as closed.
        }
    }

    public void Dispose()
    {
        _stream.Dispose();
        _socket.Dispose();
    }
}
