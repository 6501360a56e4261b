namespace KvStore.Grpc.Client;

/// <summary>Options for a single call.</summary>
public sealed record CallOptions
{
    public static readonly CallOptions None = new();

    /// <summary>Request metadata.</summary>
    public Metadata Headers { get; init; } = Metadata.Empty;

    /// <summary>Time limit for the whole call, including repeats; null for no limit.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>When a unary call is repeated.</summary>
    public RepeatRule Repeat { get; init; }

    /// <summary>Called with the endpoint before each attempt of a unary call is sent.</summary>
    public Action<EndpointName>? OnSending { get; init; }
}

/// <summary>
/// When a failed unary call may be repeated. Only the caller knows whether executing it twice does harm. If an endpoint
/// cannot be reached, the next one is always tried, because nothing was sent.
/// </summary>
public enum RepeatRule
{
    Never,

    /// <summary>After `Unavailable`, at all endpoints in turn. For reads and other idempotent calls.</summary>
    IfUnavailable,
}
