using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// Decides which log segments stay on disk (ADR 0060). At least half of <see cref="NodeOptions.CatchUpBytes"/> stays,
/// unless raft has already dropped those entries. Older segments stay for members that lack them, within
/// <see cref="DiskSpace.SpareBytes"/>. A damaged log goes as a whole, once the store has flushed its entries
/// (DAMAGE-7). Owned by the Log lane.
/// </summary>
internal sealed class LogTrimmer(
    NodeOptions options,
    WriteAheadLog log,
    IFileSystem files,
    KnownDamage damage,
    ITraceSink trace
)
{
    /// <summary>The last entry of the segments that are to go because of damage. Null if none is known.</summary>
    private LogIndex? _damagedUpTo;

    /// <summary>
    /// Records the store's flushed index in the log, and advances the log's start. True if extra entries stay for
    /// members that are behind; the caller must then trim again later.
    /// </summary>
    public bool Trim(LogMessage.Trim trim)
    {
        var flushed = LogIndex.Max(trim.Flushed, log.Mark);
        var start = LogIndex.Max(trim.Start, log.FirstIndex.Previous);
        if (TakeDamagedUpTo(flushed) is { } damaged)
            start = LogIndex.Max(start, damaged);
        var spare = default(long?);
        var isLong = false;
        foreach (var cut in log.Cuts())
        {
            if (cut.Index <= start)
                continue;
            if (cut.Index > flushed || cut.BytesAfter < options.CatchUpBytes / 2)
                break;
            if (cut.Index >= trim.NeededFrom || cut.Index >= trim.WantedFrom)
            {
                var held = Math.Max(cut.BytesBefore - options.CatchUpBytes, 0);
                spare ??= SpareBytes(held, trim.StoreFileBytes);
                isLong = held <= spare && (cut.Index >= trim.NeededFrom || held <= trim.SnapshotBytes);
                if (isLong)
                    break;
                if (IsLost(trim.NeededFrom) || IsLost(trim.WantedFrom))
                    GiveUp(
                        cut.Index,
                        held > spare ? "not enough free disk space" : "a snapshot is smaller than these entries"
                    );
            }

            start = cut.Index;
            bool IsLost(LogIndex? first) => first > start && first <= cut.Index;
        }

        log.MarkFlushed(flushed, start);
        return isLong;
    }

    /// <summary>
    /// Drops all entries that the flushed store already contains, because some entries cannot be read. Only other
    /// members needed them. If the cause may be damage, the later entries follow after the store's next flush.
    /// </summary>
    public void OnUnreadable(StorageException failed)
    {
        if (failed.MayBeDamage)
            log.OnDamaged();
        if (failed.MayBeDamage && _damagedUpTo is null)
        {
            trace.Emit(new TraceEvent(TraceKind.WalDamaged, Detail: failed.Message));
            damage.InLog = failed.Message;
            _damagedUpTo = log.LastIndex;
            // Without room for two segments, the damaged one stays until it is full.
            if (files.SpaceOf(options.WalDirectory).FreeBytes >= 2 * options.Wal.SegmentBytes)
                log.EndSegment();
        }

        if (log.FirstIndex <= log.Mark)
            GiveUp(log.Mark, failed.Message);
        TakeDamagedUpTo(log.Mark);
        log.MarkFlushed(log.Mark, start: log.Mark);
    }

    /// <summary>The last entry of the damaged segments, once the store has flushed it. Otherwise null.</summary>
    private LogIndex? TakeDamagedUpTo(LogIndex flushed)
    {
        if (_damagedUpTo is not { } last || last > flushed)
            return null;
        _damagedUpTo = null;
        return last;
    }

    private void GiveUp(LogIndex upTo, string reason) =>
        trace.Emit(new TraceEvent(TraceKind.WalGivenUp, upTo.Next.Value, Detail: reason));

    private long SpareBytes(long heldBytes, long storeFileBytes)
    {
        var disk = files.SpaceOf(options.WalDirectory);
        // The log counts as sharing the store's disk if both disks have the same size, which errs on the safe side.
        var hasOwnDisk =
            !options.WalDirectory.StartsWith(options.MemberDirectory, StringComparison.Ordinal)
            && files.SpaceOf(options.StoreDirectory).TotalBytes != disk.TotalBytes;
        return disk.SpareBytes(heldBytes, options.Wal.SegmentBytes, hasOwnDisk ? 0 : storeFileBytes);
    }
}
