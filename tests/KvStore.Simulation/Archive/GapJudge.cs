using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Decides whether a gap in the backup archive is excusable, by modelling one member's upload queue. The member may
/// lack changes that it never applied, that a kill or power loss destroyed before they were in the queue's files, or
/// that did not fit into the queue. Any other gap is a bug. This object survives restarts of the member.
/// </summary>
public sealed class GapJudge(SimulatedWorld world, Archive.ArchiveOptions options, SimulatedDisk disk)
{
    /// <summary>
    /// An upper bound of the bytes that the archive's upload queue adds to each log entry: a header and a user name.
    /// </summary>
    private const int EntryBytes = 104;

    /// <summary>
    /// An upper bound of the bytes that the archive's upload queue adds to each written row: tags and lengths.
    /// </summary>
    private const int RowBytes = 16;

    private readonly Queue<(LogIndex Index, int Bytes)> _waiting = [];
    private LogIndex _lackedUpTo;
    private long _waitingBytes;
    private long _bytesInMemory;
    private LogIndex _applied;
    private LogIndex _inFiles;
    private LogIndex _lastChange;
    private LogIndex _lastChangeInFiles;
    private LogIndex _droppedUpTo;
    private long _powerLosses;
    private Instant? _lastFull;

    /// <summary>
    /// The last archived index that the member knows of. Its upload queue may drop the changes up to this index.
    /// </summary>
    public LogIndex KnownEnd
    {
        get;
        set
        {
            field = value;
            _droppedUpTo = LogIndex.Max(_droppedUpTo, value);
        }
    }

    public void OnStart()
    {
        // After a power loss, no change counts as safe in the upload queue's files. Record that now, because this
        // process may fail before it opens the store.
        _applied = _inFiles = disk.PowerLosses == _powerLosses ? _inFiles : LogIndex.Zero;
        _powerLosses = disk.PowerLosses;
        _bytesInMemory = 0;
        KnownEnd = LogIndex.Zero;
    }

    public void OnStore(LogIndex applied)
    {
        if (applied > _applied)
            _lackedUpTo = LogIndex.Max(_lackedUpTo, applied);
        _applied = applied;
        _inFiles = LogIndex.Min(_inFiles, applied);
        if (_lastChange > _inFiles)
            _lastChange = _lastChangeInFiles = LogIndex.Zero;
    }

    /// <param name="index">The entry.</param>
    /// <param name="rows">What the entry has written.</param>
    /// <param name="changes">True if the entry has raised the revision, so that the archive needs it.</param>
    public void OnApplied(LogIndex index, StoreBatch.Reader rows, bool changes)
    {
        _applied = index;
        var bytes = 0;
        while (rows.MoveNext())
            bytes += RowBytes + rows.Key.Length + rows.Value.Length;
        if (bytes == 0)
            return;
        if (changes)
            _lastChange = index;
        _waiting.Enqueue((index, bytes + EntryBytes));
        _waitingBytes += bytes + EntryBytes;
        _bytesInMemory += bytes + EntryBytes;
        // The member may lose this change if its upload queue overflows, in memory or on disk. Besides the waiting
        // changes, the queue's files hold up to RingBytes of changes that are archived already.
        if (
            _bytesInMemory > options.RingBytes
            || _waitingBytes + options.RingBytes > options.QueueDiskBytesMax
            || IsDiskFull
        )
            _lackedUpTo = LogIndex.Max(_lackedUpTo, index);
    }

    public void OnQueueStep(bool hasFailed)
    {
        while (_waiting.TryPeek(out var oldest) && oldest.Index <= KnownEnd)
            _waitingBytes -= _waiting.Dequeue().Bytes;
        if (hasFailed || IsDiskFull)
            _lackedUpTo = LogIndex.Max(_lackedUpTo, _applied);
        if (!hasFailed)
        {
            _inFiles = _applied;
            _lastChangeInFiles = _lastChange;
            _bytesInMemory = 0;
        }
    }

    /// <summary>
    /// Call this when --force-new-cluster has set the member's upload queue aside for the old cluster's archive. The
    /// new queue lacks all changes applied so far.
    /// </summary>
    public void OnQueueHandedOver() => _lackedUpTo = LogIndex.Max(_lackedUpTo, _applied);

    /// <summary>
    /// True if the member has a valid reason to lack an entry after <paramref name="end"/>, the last archived index.
    /// </summary>
    public bool Excuses(LogIndex end) => _lackedUpTo > end;

    /// <summary>
    /// Returns the index up to which the member's disk must hold every change after <paramref name="end"/>, the last
    /// archived index. Returns null if the disk need not hold even the first such change. Call this before the member's
    /// data is replaced, to learn how far the archive must get.
    /// </summary>
    public LogIndex? HeldAfter(LogIndex end) =>
        _lastChangeInFiles > end && _droppedUpTo <= end && !Excuses(end) && disk.PowerLosses == _powerLosses
            ? _lastChangeInFiles
            : null;

    /// <summary>
    /// True if the disk is full or recently was. The archive's upload queue checks the free space only once a second,
    /// and not while its process is paused.
    /// </summary>
    private bool IsDiskFull
    {
        get
        {
            _lastFull = disk.CapacityBytes == long.MaxValue ? _lastFull : world.Now;
            return world.Now - _lastFull < TimeSpan.FromSeconds(2);
        }
    }
}
