namespace KvStore.Proxy;

/// <summary>
/// Reports a member that does not answer a TLS or HTTP/2 handshake in time, but keeps the connection. Other requests,
/// such as locks, may rightly take long. Thread-safe.
/// </summary>
internal sealed class Greeting(Action onSilent, TimeSpan limit, TimeProvider time) : IDisposable
{
    private const byte TlsHandshake = 22;

    // A disposed timer cannot start, so OnAnswered may safely precede OnAsked.
    private readonly ITimer _timer = time.CreateTimer(
        _ => onSilent(),
        null,
        Timeout.InfiniteTimeSpan,
        Timeout.InfiniteTimeSpan
    );

    public void OnAsked(ReadOnlyMemory<byte> first)
    {
        if (first.Span is [TlsHandshake, ..] || first.Span.StartsWith("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8))
            _timer.Change(limit, Timeout.InfiniteTimeSpan);
    }

    public void OnAnswered(ReadOnlyMemory<byte> _) => Dispose();

    public void Dispose() => _timer.Dispose();
}
