namespace KvStore.Grpc.Client;

/// <summary>A step of an attempt to connect has made no progress for too long.</summary>
internal sealed class SlowDialException(int target, string reason) : IOException(reason)
{
    /// <inheritdoc cref="DialAttempt.Target"/>
    public int Target => target;
}
