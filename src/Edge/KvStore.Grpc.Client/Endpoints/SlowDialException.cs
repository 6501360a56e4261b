namespace KvStore.Grpc.Client;

/// <summary>A connection attempt has stayed too long in one phase, such as the DNS lookup or TLS handshake.</summary>
internal sealed class SlowDialException(int target, string reason) : IOException(reason)
{
    /// <inheritdoc cref="DialAttempt.Target"/>
    public int Target => target;
}
