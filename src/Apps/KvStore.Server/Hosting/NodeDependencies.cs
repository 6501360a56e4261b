using KvStore.Api;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Server;

internal sealed record NodeDependencies
{
    public required IPeerNetwork Network { get; init; }

    public required ITraceSink Trace { get; init; }

    public required AuditTrail? Audit { get; init; }

    public required IChangeObserver? ArchiveFeed { get; init; }

    /// <summary>Null unless this start converted etcd's data directory.</summary>
    public required Takeover? Takeover { get; init; }
}
