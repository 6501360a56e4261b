using KvStore.Api;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Server;

/// <summary>The objects that a node needs in addition to the <see cref="ServerParts"/>.</summary>
internal sealed record NodeDependencies
{
    public required IPeerNetwork Network { get; init; }

    public required ITraceSink Trace { get; init; }

    /// <summary>Null if the member has no audit log.</summary>
    public required AuditTrail? Audit { get; init; }

    /// <summary>Null if the member has no archive.</summary>
    public required IChangeObserver? ArchiveFeed { get; init; }

    /// <summary>Null unless this start converted etcd's data directory.</summary>
    public required Takeover? Takeover { get; init; }

    public required Action<StorageException> OnReadFailed { get; init; }
}
