namespace KvStore.Grpc.Client;

/// <summary>Options for a single call.</summary>
internal sealed record CallOptions
{
    public static readonly CallOptions None = new();

    /// <summary>Request metadata.</summary>
    public Metadata Headers { get; init; } = Metadata.Empty;

    /// <summary>Timeout for the whole call, including retries; null for none.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>When a unary call is retried.</summary>
    public RepeatRule Repeat { get; init; }

    /// <summary>What a unary call does about a server without a leader.</summary>
    public LeaderlessRule Leaderless { get; init; }

    /// <summary>Called with the endpoint before each attempt of a unary call is sent.</summary>
    public Action<EndpointName>? OnSending { get; init; }

    /// <summary>
    /// A unary call fails if its answer exceeds this size. Use few distinct sizes, because each endpoint keeps a call
    /// invoker for each size.
    /// </summary>
    internal int? AnswerBytesMax { get; init; }
}

/// <summary>
/// When a failed unary call may be retried. Only the caller knows whether executing it twice does harm. After an
/// unreachable endpoint the next is always tried, because nothing was sent.
/// </summary>
internal enum RepeatRule
{
    Never,

    /// <summary>
    /// Retry after `Unavailable`, round-robin over all endpoints. For reads and other idempotent calls.
    /// </summary>
    IfUnavailable,
}

/// <summary>
/// What a unary call does about a server without a leader. It has an effect only with
/// <see cref="GrpcChannelOptions.AvoidsLeaderless"/>.
/// </summary>
internal enum LeaderlessRule
{
    /// <summary>The call waits for the server's answer.</summary>
    Wait,

    /// <summary>
    /// The open call ends with `Unavailable` when its server is found to have no leader. For calls that can be retried.
    /// </summary>
    Abandon,

    /// <summary>
    /// A health check comes first. If the server has no leader, the call fails with `Unavailable` and is never sent.
    /// </summary>
    CheckFirst,
}
