using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The interfaces through which a member reaches its environment, in production or in simulation. The composition root
/// creates and disposes them.
/// </summary>
public sealed record NodePlatform
{
    public required IFileSystem Files { get; init; }

    public required IOrderedStoreProvider Stores { get; init; }

    public required IPeerNetwork Network { get; init; }

    public required ILaneFactory Lanes { get; init; }

    public required IReplies<Reply> Replies { get; init; }

    public required ITraceSink Trace { get; init; }

    /// <summary>The composition root passes the failed reads of <see cref="Stores"/> on to this object.</summary>
    public KnownDamage Damage { get; init; } = new();

    /// <summary>The composition root compares the member with the voters, and records the results here.</summary>
    public PeerAgreements Agreements { get; init; } = new(file: null);

    /// <summary>
    /// Called with the members, alarms and auth state at the start, and then by the Apply lane after each entry or
    /// snapshot that may have changed them.
    /// </summary>
    public Action<ClusterFacts>? OnClusterFacts { get; init; }

    /// <summary>
    /// Called by the Apply lane for each entry, in the order of the log and before the entry's reply. Must not block or
    /// throw.
    /// </summary>
    public Action<AppliedEntry>? OnApplied { get; init; }

    /// <summary>Receives the store's changes for the archive (the continuous backup). Null if there is none.</summary>
    public IChangeObserver? Changes { get; init; }

    /// <summary>
    /// Called by the Log lane before this process writes its first vote or entry, and by the Background lane before
    /// each snapshot is installed. May wait for the disk. An exception stops the member.
    /// </summary>
    public Action? BeforePromise { get; init; }

    /// <summary>
    /// Called before each snapshot is installed, after <see cref="BeforePromise"/>. It too may wait for the disk, and
    /// an exception stops the member.
    /// </summary>
    public Action? BeforeAdopt { get; init; }

    /// <summary>
    /// The clock of <see cref="KvNode.Tick"/>. It is also read when the lanes start, because opening a large store
    /// takes time.
    /// </summary>
    public required Func<Instant> Now { get; init; }

    /// <summary>
    /// If set, leases age by this clock. The test server advances only this clock, so that leases expire but waiting
    /// calls do not time out.
    /// </summary>
    public Func<Instant>? LeaseClock { get; init; }

    /// <summary>
    /// The seed for election timeouts and read contexts. In production it comes from the operating system's random
    /// generator.
    /// </summary>
    public required ulong Seed { get; init; }
}
