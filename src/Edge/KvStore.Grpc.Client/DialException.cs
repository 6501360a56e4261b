namespace KvStore.Grpc.Client;

/// <summary>A connection failure whose cause the dialer knows.</summary>
internal sealed class DialException(ConnectionCause cause, string reason, Exception? inner = null)
    : IOException(reason, inner)
{
    public ConnectionCause Cause { get; } = cause;

    /// <summary>True if the server finished the handshake or sent an alert, so the scheme is right.</summary>
    public bool IsFromTlsServer { get; init; }
}
