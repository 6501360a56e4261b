using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Keeps a member's changes on its disk until the archive has them (ADR 0070). A thread of its own moves them from the
/// ring to files, so neither the Apply lane nor the writer waits for the other, or for the disk.
/// </summary>
/// <remarks>
/// After a crash, the member applies the entries after its store's last flush again. So the files must have the earlier
/// changes. They get each within a step, and are synced only while changes wait for more than a moment: otherwise they
/// are removed before the system writes them.
/// </remarks>
internal sealed class ChangeQueue(ArchiveOptions options, QueueDirectory directory, Func<DateTime> wallClock)
    : IDisposable
{
    /// <summary>How often the free space is asked for, as <see cref="DiskSpace.SpareBytes"/> demands.</summary>
    private static readonly TimeSpan _measureInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// What a loss of power may take while the archive is behind. The log's syncs share the disk, so these are few.
    /// </summary>
    private static readonly TimeSpan _syncInterval = TimeSpan.FromMilliseconds(250);

    private readonly QueueFiles _files = new(directory);
    private volatile QueueView _view = new([], FeedHead.None, wallClock());
    private bool _isLoaded;
    private bool _isStepping;
    private long _limit;
    private long _room;
    private (DateTime At, long Offered) _measured;
    private DateTime _synced;
    private double _bytesPerSecond;

    public ChangeRing Ring { get; } = new(options.RingBytes);

    public QueueDirectory Directory => directory;

    /// <summary>Any thread.</summary>
    public QueueView View => _view;

    /// <summary>The bytes that may still come before changes are lost. Any thread.</summary>
    public long RoomBytes => Volatile.Read(ref _room);

    /// <summary>Moves the ring's changes to the files. Does nothing while another thread does that.</summary>
    /// <param name="head">
    /// The feed's, read before this call. The first one must be that of the store at the start.
    /// </param>
    /// <param name="needs">What the writer knows.</param>
    public void Step(FeedHead head, QueueNeeds needs)
    {
        if (Interlocked.Exchange(ref _isStepping, true))
            return;
        List<QueueFile>? unsynced = null;
        try
        {
            unsynced = Work(head, needs, wallClock());
        }
        catch (StorageException failed)
        {
            _files.Close();
            Volatile.Write(ref _room, 0);
            _view = _view with
            {
                Files = [.. _files.All],
                TimeLeft = TimeSpan.Zero,
                Problem = $"cannot keep changes on this member's disk: {failed.Message}",
            };
        }
        finally
        {
            Volatile.Write(ref _isStepping, false);
        }

        // A sync may take longer than the ring lasts. The Apply lane then makes the next steps.
        if (unsynced is not null)
            TrySync(unsynced);
    }

    public void Dispose() => _files.Dispose();

    private static bool IsDue(DateTime last, TimeSpan interval, DateTime now) => now < last || now - last >= interval;

    private void TrySync(List<QueueFile> files)
    {
        try
        {
            directory.Sync(files);
        }
        catch (StorageException)
        {
            // Only a loss of power can make this matter, and the checksums then show what is missing.
        }
    }

    /// <summary>Returns the files that are due for a sync, if any are.</summary>
    private List<QueueFile>? Work(FeedHead head, QueueNeeds needs, DateTime now)
    {
        // Somebody may have deleted it, to make room.
        if (_view.Problem is not null)
            directory.Files.CreateDirectory(directory.Path);
        if (!_isLoaded)
        {
            // If that failed at the start, the member has applied more since.
            _files.Load(Ring.UsedBytes > 0 ? Ring.HeadAt(Ring.Start).Point.Index.Previous : head.Applied);
            _isLoaded = true;
        }

        if (IsDue(_measured.At, _measureInterval, now))
            Measure(needs.StoreFileBytes(), now);
        // The newest archived changes stay a little longer: the archive may turn out to be a bare mount point.
        while (_files.Bytes > Math.Min(options.RingBytes, _limit / 2) && _files.All[0].Last <= needs.Archived)
            _files.RemoveAt(0);
        // Others need the space.
        while (_files.Bytes > _limit && _files.All.Count > 1)
            _files.RemoveAt(needs.KeepsOldest ? _files.All.Count - 1 : 0);
        var isFull = !Drain(needs);
        Publish(head, needs.Archived, isFull, now);
        if (!needs.Syncs || _files.IsSynced || !(needs.IsLastStep || IsDue(_synced, _syncInterval, now)))
            return null;
        _synced = now;
        return _files.TakeUnsynced();
    }

    private void Measure(long storeFileBytes, DateTime now)
    {
        var disk = directory.Files.SpaceOf(directory.Path);
        // A disk without spare space must still pass changes on to an archive that works.
        var least = Math.Min(options.RingBytes, (disk.FreeBytes / 8) + (_files.Bytes / 8));
        _limit = Math.Min(
            options.QueueDiskBytesMax,
            Math.Max(least, disk.SpareBytes(_files.Bytes, options.LogSegmentBytes, storeFileBytes))
        );
        var seconds = (now - _measured.At).TotalSeconds;
        var offered = Ring.End;
        // The mean of about ten seconds.
        if (seconds > 0)
            _bytesPerSecond +=
                (((offered - _measured.Offered) / seconds) - _bytesPerSecond) * Math.Min(seconds / 10, 1);
        _measured = (now, offered);
    }

    /// <summary>
    /// False if the files have no room for the rest. When the ring is full, too, the newest changes are lost.
    /// </summary>
    private bool Drain(QueueNeeds needs)
    {
        for (var end = Ring.End; Ring.Start < end; )
        {
            var first = Ring.HeadAt(Ring.Start);
            if (first.Flags.HasFlag(ChangeTraits.HasOwnFile))
            {
                _files.Adopt(first);
                Ring.Release(Ring.Start + QueuedChange.HeadBytes);
                continue;
            }

            while (_files.Bytes + first.Bytes > _limit && _files.All is [var oldest, ..])
            {
                if (needs.KeepsOldest && oldest.Last > needs.Archived)
                    return false;
                _files.RemoveAt(0);
            }

            if (_files.OpenBytes >= options.SegmentBytesMax)
                _files.Close();
            Append(
                first,
                Math.Min(end, Ring.Start + Math.Min(_limit - _files.Bytes, options.SegmentBytesMax - _files.OpenBytes))
            );
        }

        return true;
    }

    /// <summary>Writes the first change of the ring, and those after it that end up to an offset.</summary>
    private void Append(QueuedChange first, long upTo)
    {
        var end = Ring.Start;
        var last = first;
        for (var next = first; ; next = Ring.HeadAt(end))
        {
            if (end > Ring.Start && (next.Flags.HasFlag(ChangeTraits.HasOwnFile) || end + next.Bytes > upTo))
                break;
            Ring.AddSums(end, next);
            end += next.Bytes;
            last = next;
            if (end >= upTo)
                break;
        }

        var (start, rest) = Ring.Between(Ring.Start, end);
        _files.Append(first.Point.Index, last.Point.Index, start.Span, rest.Span);
        Ring.Release(end);
    }

    private void Publish(FeedHead head, LogIndex archived, bool isFull, DateTime now)
    {
        // The writer would take a change for lost that is up to the head, and still in the ring.
        if (isFull && Ring.HeadAt(Ring.Start) is var next && next.Point.Index <= head.Last.Index)
        {
            head = head with { Last = next.Previous, Applied = next.Previous.Index };
            now = ArchiveTimes.FromMicros(next.Micros);
        }
        var waiting = 0L;
        foreach (var file in _files.All)
            waiting += file.Last > archived ? file.Length : 0;
        var room = Math.Max(_limit - waiting, 0);
        Volatile.Write(ref _room, room);
        var files = IsPublished(_view.Files) ? _view.Files : [.. _files.All];
        var secondsLeft = Math.Min(room / Math.Max(_bytesPerSecond, 1), QueueView.TimeLeftMax.TotalSeconds);
        _view = new QueueView(files, head, now)
        {
            WaitingBytes = waiting,
            TimeLeft = isFull ? TimeSpan.Zero : TimeSpan.FromSeconds(secondsLeft),
        };
    }

    private bool IsPublished(QueueFile[] published)
    {
        if (published.Length != _files.All.Count)
            return false;
        return published is [] || (published[0] == _files.All[0] && published[^1] == _files.All[^1]);
    }
}

/// <summary>What the queue must know of the writer and the member.</summary>
internal sealed record QueueNeeds
{
    /// <summary>The archive has gone past this entry.</summary>
    public LogIndex Archived { get; init; }

    /// <summary>
    /// The oldest changes extend the archive, so a full queue loses the newest. Otherwise the oldest make room.
    /// </summary>
    public bool KeepsOldest { get; init; }

    /// <summary>The changes may wait for long, so they must survive a loss of power.</summary>
    public bool Syncs { get; init; }

    /// <summary>The store may be away. Each change then goes to the files at once.</summary>
    public bool IsBehind { get; init; }

    public bool IsLastStep { get; init; }

    /// <summary>Asking takes a lock that the store's writes need.</summary>
    public required Func<long> StoreFileBytes { get; init; }
}

/// <summary>The queue after a step. Immutable.</summary>
/// <param name="Files">Oldest first.</param>
/// <param name="Head">A change up to its last one is in the files, or never will be.</param>
/// <param name="HeadTime">When that was the feed's head.</param>
internal sealed record QueueView(QueueFile[] Files, FeedHead Head, DateTime HeadTime)
{
    public static readonly TimeSpan TimeLeftMax = TimeSpan.FromDays(30);

    /// <summary>The size of the files that have changes which are not known to be archived.</summary>
    public long WaitingBytes { get; init; }

    /// <summary>How long the free space lasts at the present rate of changes, if none are archived.</summary>
    public TimeSpan TimeLeft { get; init; }

    public string? Problem { get; init; }
}
