namespace KvStore.Grpc.Client;

/// <summary>Options for a single call.</summary>
public sealed record CallOptions
{
    public static readonly CallOptions None = new();

    /// <summary>Request metadata.</summary>
    public Metadata Headers { get; init; } = Metadata.Empty;

    /// <summary>Timeout for the whole call, including retries; null for none.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>When a unary call is retried.</summary>
    public RepeatRule Repeat { get; init; }

    /// <summary>Called with the endpoint before each attempt of a unary call is sent.</summary>
    public Action<EndpointName>? OnSending { get; init; }
}

/// <summary>
/// When a failed unary call may be retried. Only the caller knows whether executing it twice does harm. After an
/// unreachable endpoint the next is always tried, because nothing was sent.
/// </summary>
public enum RepeatRule
{
    Never,

    /// <summary>
    /// Retry after `Unavailable`, round-robin over all endpoints. For reads and other idempotent calls.
    /// </summary>
    IfUnavailable,
}
