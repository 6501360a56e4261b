using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// Reads all of the member's log from the disk, in steps, and tells the Log lane of damage. The
/// <see cref="LogTrimmer"/> then removes the damaged records before a start needs them. Owned by the Background lane.
/// </summary>
internal sealed class LogScrub(
    NodeOptions options,
    NodePlatform platform,
    WriteAheadLog log,
    Outbox<LogMessage> logLane
)
{
    private readonly RecordCheck _records = new(platform.Files, options.WalDirectory, log);
    private LogPlace _place;
    private Instant? _passBegan;
    private Instant? _due;
    private bool _hasFailed;

    /// <summary>The time of the next step.</summary>
    public Instant Due => _due ?? default;

    /// <summary>The pace is that of a log which is trimmed as usual. A longer one takes longer.</summary>
    private long UsualBytes => options.CatchUpBytes + options.Wal.SegmentBytes;

    public void OnTick()
    {
        var now = platform.Now();
        _due ??= ScrubPace.NextStep(options, UsualBytes, now);
        if (now < _due)
            return;
        _passBegan ??= now;
        if (Read() is { } next)
        {
            _place = next;
            _due = ScrubPace.NextStep(options, UsualBytes, platform.Now());
            return;
        }

        _due = ScrubPace.NextPass(options, UsualBytes, _passBegan.Value, platform.Now());
        _place = default;
        _passBegan = null;
    }

    /// <summary>Returns the place of the next step, or null if the pass has ended.</summary>
    private LogPlace? Read()
    {
        var hadFailed = _hasFailed;
        _hasFailed = false;
        try
        {
            return _records.Read(_place, options.ScrubStepBytes);
        }
        catch (StorageException failed) when (hadFailed && failed.MayBeDamage)
        {
            logLane.Post(new LogMessage.Damaged(failed));
            return null;
        }
        catch (StorageException failed)
        {
            // The error may pass, and the Log lane may just have shortened or removed the file.
            _hasFailed = failed.MayBeDamage && failed.Failure != StorageFailure.NotFound;
            return _place;
        }
    }
}
