namespace KvStore.Client;

/// <summary>
/// A client of a cluster, for code that is tested with a mock. Implemented by <see cref="KvClient"/>. Every result is
/// an interface or has a public constructor.
/// </summary>
public interface IKvClient : IDisposable
{
    /// <inheritdoc cref="KvClient.Kv" />
    IKvCalls Kv { get; }

    /// <inheritdoc cref="KvClient.Watch" />
    IWatchCalls Watch { get; }

    /// <inheritdoc cref="KvClient.Lease" />
    ILeaseCalls Lease { get; }

    /// <inheritdoc cref="KvClient.Cluster" />
    IClusterCalls Cluster { get; }

    /// <inheritdoc cref="KvClient.Maintenance" />
    IMaintenanceCalls Maintenance { get; }

    /// <inheritdoc cref="KvClient.Auth" />
    IAuthCalls Auth { get; }

    /// <inheritdoc cref="KvClient.Options" />
    KvClientOptions Options { get; }

    /// <inheritdoc cref="KvClient.WithPrefix" />
    IKvClient WithPrefix(KvBytes prefix);

    /// <inheritdoc cref="Session.OpenAsync" />
    Task<IKvSession> OpenSessionAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="Locks.LockAsync(KvClient, KvBytes, TimeSpan, CancellationToken)" />
    Task<IHeldLock> LockAsync(KvBytes name, TimeSpan timeToLive, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="Elections.LeaderAsync" />
    Task<KvEntry?> LeaderAsync(KvBytes election, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="Elections.ObserveLeaderAsync" />
    IAsyncEnumerable<KvEntry?> ObserveLeaderAsync(KvBytes election, CancellationToken cancellationToken = default);
}
