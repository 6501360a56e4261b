using KvStore.Node;

namespace KvStore.Api;

/// <summary>The services' shares of the member's memory budget, in bytes. Unlimited by default.</summary>
public sealed record MemoryOptions
{
    private const long NoLimit = long.MaxValue / 4;

    /// <summary>Limit for the key index with all versions, plus the leases. Above it, NOSPACE is raised.</summary>
    public long KeyBytesMax { get; init; } = NoLimit;

    /// <summary>
    /// Limit for the keys plus the memory needed to revoke the largest lease. Above it, NOSPACE is raised.
    /// </summary>
    public long DeletionBytesMax { get; init; } = NoLimit;

    /// <summary>Limit for the keys plus the memory needed to delete them all. Above it, NOSPACE is raised.</summary>
    public long WholeDeletionBytesMax { get; init; } = NoLimit;

    /// <summary>Limit for the calls that wait in one of the <see cref="CallQueues"/>.</summary>
    public long QueueBytesMax { get; init; } = NoLimit;

    /// <summary>The largest <see cref="WriteWindow"/>. The windows of all members must fit the leader's log.</summary>
    public long WindowBytesMax { get; init; } = 32 << 20;

    /// <summary>Memory limits above which a transaction or deletion is refused.</summary>
    public EntryLimits Entries { get; init; } = new();

    /// <summary>
    /// A range in key order is read and sent in pieces of this size. Each costs a search in the index and in the store.
    /// </summary>
    public int PieceBytes { get; init; } = 256 << 10;

    /// <summary>
    /// While memory is spare, a range of small, scattered pairs has pieces up to this size. One such piece holds a
    /// hundred thousand values of 256 bytes. From the file cache, it is read in a tenth of a second.
    /// </summary>
    public int ScatteredPieceBytesMax { get; init; } = 32 << 20;

    /// <summary>
    /// Limit for read responses that are built whole in memory: sorted ranges, transactions and JSON.
    /// </summary>
    public int BuiltResponseBytesMax { get; init; } = int.MaxValue;

    /// <summary>The largest target size for the chunks of a RangeStream.</summary>
    public int ChunkBytesMax { get; init; } = int.MaxValue;

    /// <summary>How many snapshots may be sent to clients at once. The node must allow as many store copies.</summary>
    public int SnapshotsMax { get; init; } = NodeOptions.StoreCopiesDefault;

    /// <summary>
    /// Limit for the sizes of all pairs, which one snapshot sorts to compute its layout. Above it, the snapshot reads
    /// the values twice.
    /// </summary>
    public long SnapshotLayoutBytesMax { get; init; } = NoLimit;
}
