using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Simulation;

/// <summary>A task for the simulated thread that writes a RaftReplica's write-ahead log.</summary>
internal abstract record LogWork
{
    public sealed record Append(HardState? HardState, LogEntry[] Entries, RaftMessage[] AfterSync, PersistMark? Mark)
        : LogWork;

    public sealed record Start(SnapshotMetadata Snapshot, bool RemovePrefix) : LogWork;
}
