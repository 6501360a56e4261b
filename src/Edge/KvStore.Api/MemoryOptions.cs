using KvStore.Node;

namespace KvStore.Api;

/// <summary>
/// The parts of a member's memory budget that the services keep to, in bytes. By default there is no limit.
/// </summary>
public sealed record MemoryOptions
{
    private const long NoLimit = long.MaxValue / 4;

    /// <summary>The index of keys with all versions, and the leases. Above it, the NOSPACE alarm is raised.</summary>
    public long KeyBytesMax { get; init; } = NoLimit;

    /// <summary>
    /// The keys, together with what the end of the largest lease needs. Above it, the NOSPACE alarm is raised.
    /// </summary>
    public long DeletionBytesMax { get; init; } = NoLimit;

    /// <summary>
    /// The keys, together with what the deletion of all of them would need. Above it, the NOSPACE alarm is raised.
    /// </summary>
    public long WholeDeletionBytesMax { get; init; } = NoLimit;

    /// <summary>Larger transactions and deletions are refused.</summary>
    public EntryLimits Entries { get; init; } = new();

    /// <summary>
    /// A range in key order is read and sent in pieces of this size. Each costs a search in the index and in the store.
    /// </summary>
    public int PieceBytes { get; init; } = 256 << 10;

    /// <summary>
    /// The largest response to a read that is built in memory: one that is sorted, a transaction's, or JSON.
    /// </summary>
    public int BuiltResponseBytesMax { get; init; } = int.MaxValue;

    /// <summary>The largest target size for the chunks of a RangeStream.</summary>
    public int ChunkBytesMax { get; init; } = int.MaxValue;

    /// <summary>
    /// The number of snapshots that are sent to clients at once. The node must allow as many copies of its store.
    /// </summary>
    public int SnapshotsMax { get; init; } = NodeOptions.StoreCopiesDefault;
}
