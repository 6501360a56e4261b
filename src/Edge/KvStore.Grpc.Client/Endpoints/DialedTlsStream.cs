using System.Net.Security;

namespace KvStore.Grpc.Client;

/// <summary>
/// A TLS connection. With TLS 1.3, the client finishes the handshake before the server checks the client's certificate.
/// Only the server's first bytes (<see cref="SentPreface"/>) show that it accepted the client. One reader and one
/// writer at a time.
/// </summary>
internal sealed class DialedTlsStream(Stream clear) : SslStream(clear, leaveInnerStreamOpen: false)
{
    private SentPreface _preface;
    private ReadOnlyMemory<byte> _firstByte;

    /// <summary>Null unless this stream carries HTTP/2 with keep-alive pings.</summary>
    public PingTimer? Pings { get; set; }

    /// <summary>
    /// Sends the HTTP/2 preface and waits for the server's first byte, which stays readable. Throws
    /// <see cref="IOException"/> if the server closes the connection instead.
    /// </summary>
    public async Task ExchangePrefaceAsync(CancellationToken cancellationToken)
    {
        await base.WriteAsync(SentPreface.Bytes, cancellationToken).ConfigureAwait(false);
        _preface.OnSent();
        var first = new byte[1];
        if (await base.ReadAsync(first, cancellationToken).ConfigureAwait(false) == 0)
            throw new EndOfStreamException(DialedStream.NoPreface);
        _firstByte = first;
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var frames = _preface.Unsent(buffer);
        Pings?.OnWriting(frames.Span);
        return frames.IsEmpty ? ValueTask.CompletedTask : base.WriteAsync(frames, cancellationToken);
    }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (_firstByte.IsEmpty)
            return base.ReadAsync(buffer, cancellationToken);
        var length = Math.Min(_firstByte.Length, buffer.Length);
        _firstByte[..length].CopyTo(buffer);
        _firstByte = _firstByte[length..];
        return ValueTask.FromResult(length);
    }
}
