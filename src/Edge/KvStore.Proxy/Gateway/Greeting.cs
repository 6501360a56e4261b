namespace KvStore.Proxy;

/// <summary>
/// Reports a member that does not answer the first bytes of a TLS or HTTP/2 connection. Other requests may wait for
/// long, for example for a lock. The connection itself goes on. Thread-safe.
/// </summary>
internal sealed class Greeting(Action onSilent, TimeSpan limit, TimeProvider time) : IDisposable
{
    private const byte TlsHandshake = 22;

    // A timer that is disposed cannot be started, so the order of question and answer does not matter.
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
