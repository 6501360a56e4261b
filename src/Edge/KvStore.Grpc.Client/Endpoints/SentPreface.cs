namespace KvStore.Grpc.Client;

/// <summary>
/// Sends the client's HTTP/2 preface (RFC 9113 section 3.4) before the HTTP handler does. The server answers with its
/// settings, which shows that it accepts us before a call depends on it. The handler's own preface is then left out.
/// </summary>
internal struct SentPreface
{
    public static readonly byte[] Bytes = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray();

    private ReadOnlyMemory<byte> _sent;

    public void OnSent() => _sent = Bytes;

    /// <summary>The bytes without the part of the preface that was already sent.</summary>
    public ReadOnlyMemory<byte> Unsent(ReadOnlyMemory<byte> buffer)
    {
        if (_sent.IsEmpty)
            return buffer;
        var repeated = Math.Min(_sent.Length, buffer.Length);
        if (!buffer.Span[..repeated].SequenceEqual(_sent.Span[..repeated]))
            throw new InvalidOperationException("the HTTP handler did not begin with the HTTP/2 preface");
        _sent = _sent[repeated..];
        return buffer[repeated..];
    }
}
