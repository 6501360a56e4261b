using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// The slow work on the member that writes: bases, merging and deleting. It has its own thread, so that no segment
/// waits for it. Each round begins with a listing and may end at any step, and rounds of two members may overlap.
/// </summary>
/// <remarks>
/// Changes come first. A base or a merge that finds the store full gives its space back at once, and then pauses. A job
/// that fails does not keep the later ones from running, because deleting is what makes room.
/// </remarks>
internal sealed class ArchiveUpkeep : IDisposable
{
    private readonly ArchivePlatform _platform;
    private readonly ChangeFeed _feed;
    private readonly ArchiveOptions _options;
    private readonly ArchiveWriter _writer;
    private readonly FrameCodec _codec;
    private readonly BaseWriter _bases;
    private readonly SegmentMerger _merger;
    private readonly ArchiveCleaner _cleaner;
    private readonly FullStorePause _basePause;
    private readonly FullStorePause _mergePause;
    private IEnumerator<TimeSpan>? _round;
    private Instant _roundDue = new(long.MinValue);
    private Instant _retryDue = new(long.MinValue);
    private Instant _listed;
    private string? _roundProblem;
    private ulong _keyId;
    private long _spanWithBase;
    private long _baseLostTicks;
    private long _gaps;
    private string? _gapAfter;
    private long _failures;
    private long _writerFailures;
    private volatile string? _problem;

    public ArchiveUpkeep(ArchivePlatform platform, ChangeFeed feed, ArchiveWriter writer)
    {
        _platform = platform;
        _feed = feed;
        _options = feed.Options;
        _writer = writer;
        var buffer = new ByteWriter();
        _codec = new FrameCodec(2 * _options.ObjectBytes);
        _bases = new BaseWriter(platform, feed, writer, _codec, buffer);
        _merger = new SegmentMerger(platform, _options, buffer);
        _cleaner = new ArchiveCleaner(platform, feed, _merger);
        _basePause = new FullStorePause(_options, "a new base, without which old objects cannot go");
        _mergePause = new FullStorePause(_options, "merging small objects");
    }

    /// <summary>The last span that is known to have a base. Any thread.</summary>
    public long SpanWithBase => Volatile.Read(ref _spanWithBase);

    /// <summary>When a span that had a base was last found to need a new one. Any thread.</summary>
    public DateTime BaseLostAt => new(Volatile.Read(ref _baseLostTicks), DateTimeKind.Utc);

    /// <summary>How often damage was found to have cost moments. Any thread.</summary>
    public long Gaps => Volatile.Read(ref _gaps);

    /// <summary>Any thread.</summary>
    public long Failures => Volatile.Read(ref _failures);

    /// <summary>Why the last round failed. Any thread.</summary>
    public string? Problem => _problem;

    /// <summary>Does the next piece of work, if there is one. Returns the time until the next step.</summary>
    public TimeSpan Step()
    {
        _bases.ReturnCopies();
        var state = _writer.State;
        var now = _platform.Node.Now;
        if (!state.IsWriter)
        {
            EndRound();
            _problem = null;
            // The next span may have the number of one that has gone.
            if (state.End is null)
                Volatile.Write(ref _spanWithBase, 0);
            return _options.RetryInterval;
        }

        // If the old key has left the key file, nothing can be restored until there is a base with the new one.
        if (_round is null && state.End!.Header.KeyId != _keyId)
        {
            _roundDue = now;
            _keyId = state.End.Header.KeyId;
        }

        // The outage that ended the last round is over, and may have left a gap that needs a base.
        if (_problem is not null && state.Problem is null && state.Failures != _writerFailures)
        {
            _roundDue = now;
            _retryDue = now;
            _writerFailures = state.Failures;
        }
        if (
            _round is null
            && (
                now < _retryDue || (now < _roundDue && (state.End!.Header.Span == SpanWithBase || IsPaused(_basePause)))
            )
        )
            return _options.PollInterval;
        try
        {
            if ((_round ??= Round(state.End!).GetEnumerator()).MoveNext())
                return _round.Current;
            EndRound();
            if (_roundProblem is { } problem)
                OnFailure(problem);
            else
            {
                _problem = _basePause.ProblemAt(now) ?? _mergePause.ProblemAt(now);
                _roundDue = now + _options.UpkeepInterval;
                _retryDue = now + _options.RetryInterval;
            }
        }
        catch (Exception failed) when (failed is StorageException or ArchiveException)
        {
            OnFailure(failed.Message);
        }

        return _options.PollInterval;
    }

    public void OnFailure(string problem)
    {
        EndRound();
        _roundDue = _retryDue = _platform.Node.Now + _options.UpkeepRetryInterval;
        (_problem, _writerFailures) = (problem, _writer.State is { Problem: null } state ? state.Failures : -1);
        Interlocked.Increment(ref _failures);
        _platform.OnEvent(ArchiveEvent.Failed, problem);
    }

    public void Dispose()
    {
        EndRound();
        _codec.Dispose();
    }

    private void EndRound()
    {
        _round?.Dispose();
        _round = null;
    }

    private IEnumerable<TimeSpan> Round(SegmentEnd end)
    {
        _roundProblem = null;
        _listed = _platform.Node.Now;
        using var reader = new ArchiveReader(_platform.Store, _writer.History, _platform.Keys(), _cleaner.KeptUpTo);
        yield return TimeSpan.Zero;
        // This may be a bare mount point. The writer decides how long to wait for the mount.
        if (reader.Catalog.LastNumber == 0)
        {
            _writer.LookAgain();
            yield break;
        }

        var damaged = _merger.LastDamaged;
        foreach (var (job, pause) in Jobs(reader, end))
        {
            using var steps = job.GetEnumerator();
            while (TryStep(steps, pause))
                yield return steps.Current;
        }

        // If the newest base needs the damaged segment, the next round begins at once.
        if (_merger.LastDamaged > damaged && reader.Catalog.Bases is [.., var newest])
            OnDamageAfter(newest, isNeeded: newest.Resume <= _merger.LastDamaged);
    }

    /// <summary>Each job comes with its pause for a full store. One without a pause deletes.</summary>
    private IEnumerable<(IEnumerable<TimeSpan> Steps, FullStorePause? Pause)> Jobs(ArchiveReader reader, SegmentEnd end)
    {
        var writesBase = IsBaseDue(reader, end.Header) && !IsPaused(_basePause);
        // A base would wait in vain for the changes before it, and keep the deletions waiting.
        if (writesBase && _writer.State.Problem is { } problem)
            _roundProblem = problem;
        else if (writesBase)
            yield return (_bases.Run(_writer.State.End ?? end, OnBaseWritten), _basePause);
        yield return (_cleaner.Delete(_bases.Unfinished), null);
        if (writesBase)
            Refresh(reader);
        if (!IsPaused(_mergePause))
        {
            yield return (_merger.Run(reader.Catalog), _mergePause);
            if (IsPaused(_mergePause))
                _merger.GiveBack(reader.History);
            else
                _mergePause.Reset();
            Refresh(reader);
        }

        foreach (var job in _cleaner.Jobs(reader, _listed))
            yield return (job, null);
    }

    private void Refresh(ArchiveReader reader)
    {
        _listed = _platform.Node.Now;
        reader.Refresh();
    }

    private bool IsPaused(FullStorePause job) => job.ProblemAt(_platform.Node.Now) is not null;

    /// <summary>False at the end of a job, and after its failure.</summary>
    private bool TryStep(IEnumerator<TimeSpan> steps, FullStorePause? pause)
    {
        try
        {
            return steps.MoveNext();
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.PermissionDenied && pause is null)
        {
            // A store may keep its objects on purpose.
            _bases.Unfinished.Clear();
            _cleaner.OnRefused();
            _platform.OnEvent(ArchiveEvent.DeletionRefused, refused.Message);
        }
        catch (Exception failed) when (failed is StorageException or ArchiveException)
        {
            var problem = failed is StorageException { Failure: StorageFailure.NoSpace }
                ? pause?.Begin(_platform.Node.Now, failed.Message)
                : null;
            _roundProblem ??= problem ?? failed.Message;
        }

        return false;
    }

    private void OnBaseWritten(long span)
    {
        _basePause.Reset();
        Volatile.Write(ref _spanWithBase, span);
    }

    private bool IsBaseDue(ArchiveReader reader, FrameHeader end)
    {
        var catalog = reader.Catalog;
        if (
            catalog.Bases.FindLast(listed =>
                listed.Span == end.Span && !catalog.WithdrawnUploads.ContainsKey(listed.Id)
            )
            is not { } newest
        )
        {
            if (SpanWithBase == end.Span)
            {
                Interlocked.Increment(ref _gaps);
                _platform.OnEvent(ArchiveEvent.Gap, "its base has gone; is the archive still mounted?");
                _writer.LookAgain();
            }

            LoseBase();
            return true;
        }

        if (KeyIfUsable(reader, newest) is not { } keyId)
        {
            OnDamageAfter(newest, isNeeded: true);
            return true;
        }

        Volatile.Write(ref _spanWithBase, end.Span);
        if (keyId != _platform.Keys().CurrentId)
            return true;
        var changedBytes = 0L;
        foreach (var listed in catalog.Changes)
            changedBytes += listed.First >= newest.Resume ? listed.Bytes : 0;
        return end.End.Index > newest.At.Index
            && (
                _feed.WallTime - newest.At.Time >= _options.TimeBetweenBases
                || changedBytes > Math.Max(catalog.BytesOf(newest), _options.BaseAfterBytes)
            );
    }

    private void OnDamageAfter(ListedBase listed, bool isNeeded)
    {
        if (_gapAfter != listed.Name)
            Interlocked.Increment(ref _gaps);
        _gapAfter = listed.Name;
        if (isNeeded)
            LoseBase();
    }

    private void LoseBase()
    {
        if (SpanWithBase == _writer.State.End?.Header.Span)
            Volatile.Write(ref _baseLostTicks, _feed.WallTime.Ticks);
        Volatile.Write(ref _spanWithBase, 0);
    }

    /// <summary>
    /// The ID of the base's key. Null if a restore from the base would fail, as far as a listing shows.
    /// </summary>
    private ulong? KeyIfUsable(ArchiveReader reader, ListedBase listed)
    {
        try
        {
            var (header, manifest) = reader.ReadManifest(listed);
            if (reader.Catalog.FindMissing(listed, manifest) is { } missing)
                throw ArchiveException.Missing(missing);
            var isUsable =
                listed.Resume > _merger.LastDamaged
                && !reader.Catalog.HasUnmergedFrom(listed.Resume)
                && !_cleaner.IsUnreadable(listed);
            return isUsable ? header.KeyId : null;
        }
        catch (ArchiveException unreadable)
        {
            _platform.OnEvent(ArchiveEvent.FoundDamage, unreadable.Message);
            return null;
        }
    }
}
