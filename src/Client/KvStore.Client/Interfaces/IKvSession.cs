using KvStore.Primitives;

namespace KvStore.Client;

/// <summary>
/// A lease that is renewed in the background. Disposing revokes it. Implemented by <see cref="Session"/>.
/// </summary>
/// <remarks>The name has a prefix, because every web project imports the `ISession` of ASP.NET.</remarks>
public interface IKvSession : IAsyncDisposable
{
    /// <summary>The lease, for <see cref="PutOptions.Lease"/>.</summary>
    LeaseId Lease { get; }

    /// <summary>How long the lease exists without a renewal, as the server granted it.</summary>
    TimeSpan TimeToLive { get; }

    /// <summary>Cancelled when the session ends, because it was lost or closed.</summary>
    CancellationToken Lost { get; }

    /// <summary>Completes with the reason when the session ends. Never fails.</summary>
    Task<SessionEnd> Ended { get; }

    /// <summary>Closes the session without revoking the lease, which expires later.</summary>
    Task OrphanAsync();

    /// <inheritdoc cref="Locks.LockAsync(Session, KvBytes, CancellationToken)" />
    Task<IHeldLock> LockAsync(KvBytes name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="Locks.TryLockAsync" />
    Task<IHeldLock?> TryLockAsync(KvBytes name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="Elections.CampaignAsync" />
    Task<ILeadership> CampaignAsync(KvBytes election, KvBytes value, CancellationToken cancellationToken = default);
}
