using KvStore.Primitives;

namespace KvStore.Wal;

public sealed record WalOptions
{
    /// <summary>
    /// Space for the head of a segment and some records. Tests use small segments to reach their ends often.
    /// </summary>
    public const long SegmentBytesMin = 4 << 10;

    /// <summary>
    /// Half of the offsets that a record's 32-bit "durable" field can express. The other half is for a last record that
    /// overflows the segment.
    /// </summary>
    public const long SegmentBytesMax = 16L << 30;

    /// <summary>
    /// The member and cluster that the log must belong to, or is created for. Null accepts any existing log but creates
    /// none; offline tools use it, as does a restarting member before it knows its ids.
    /// </summary>
    public WalIdentity? Identity { get; init; }

    /// <summary>
    /// The size to which a segment is preallocated; the next segment starts after it. etcd's value. The cost of a sync
    /// does not depend on it.
    /// </summary>
    public long SegmentBytes { get; init; } = 64L << 20;

    /// <summary>
    /// The maximum number of bytes kept in memory before they are written to the file ahead of the sync. Limits the
    /// buffer, not the batch.
    /// </summary>
    public int BufferBytesMax { get; init; } = 4 << 20;

    /// <summary>
    /// The approximate maximum number of bytes of entries that opening the log keeps in memory. Older committed entries
    /// stay only on disk.
    /// </summary>
    public long LoadedBytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// If true, a log whose newest segment is cut or missing is opened with the records that remain. Only for an
    /// operator who accepts the loss of acknowledged writes.
    /// </summary>
    public bool AcceptsLostEnd { get; init; }

    /// <summary>
    /// If true, damage is skipped where later records show that only committed entries are lost (WAL-8). The caller
    /// must then check that its store has the entries before <see cref="WriteAheadLog.FirstIndex"/>.
    /// </summary>
    public bool SkipsOldDamage { get; init; }

    /// <summary>
    /// The last entry in the caller's store. If it is set, the log ends at the first damage that costs a later entry.
    /// Only for a recovery that does not write to the real files.
    /// </summary>
    public LogIndex? EndsAtDamageAfter { get; init; }

    /// <summary>Stands in if the head of the only segment is damaged. If null, such a log is refused.</summary>
    public WalIdentity? IdentityIfLost { get; init; }

    /// <summary>
    /// True if another process may append while the log is read. Such a log must never be opened for writing.
    /// </summary>
    public bool MayGrow { get; init; }

    internal void Validate()
    {
        Check.That(
            SegmentBytes is >= SegmentBytesMin and <= SegmentBytesMax,
            "SegmentBytes is between 4 KiB and 16 GiB"
        );
        Check.That(BufferBytesMax > 0, "BufferBytesMax is positive");
    }
}
