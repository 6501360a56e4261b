using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Decides when the next round of archive maintenance (<see cref="ArchiveUpkeep"/>) may begin. The maintenance thread
/// only.
/// </summary>
/// <remarks>
/// <code>
///   round finishes ──► BackingOff ──► Waiting ──► Due
///   round fails ─────► BackingOff ──────────────► Due
/// </code>
/// A new encryption key skips Waiting. The end of an outage skips BackingOff, too.
/// </remarks>
internal sealed class UpkeepSchedule(ArchiveOptions options)
{
    private Instant _backoffEnd = new(long.MinValue);
    private Instant _roundDue = new(long.MinValue);
    private ulong _keyId;

    /// <summary>
    /// The archive writer's failure count at the time of the last failed maintenance round; -1 if the writer was also
    /// failing at that time. Used to detect that the archive store has recovered.
    /// </summary>
    private long _writerFailures;
    private volatile string? _problem;

    /// <summary>Why the last maintenance round failed or skipped a job. Thread-safe.</summary>
    public string? Problem => _problem;

    public UpkeepState StateAt(Instant now)
    {
        if (now < _backoffEnd)
            return UpkeepState.BackingOff;
        return now < _roundDue ? UpkeepState.Waiting : UpkeepState.Due;
    }

    /// <summary>
    /// Makes maintenance due if the encryption key has changed. If the old key has left the key file, nothing can be
    /// restored until there is a full backup with the new key.
    /// </summary>
    public void NoteKey(ulong keyId, Instant now)
    {
        if (keyId == _keyId)
            return;
        _roundDue = now;
        _keyId = keyId;
    }

    /// <summary>
    /// Makes maintenance due at once if it last failed and the archive store has recovered: the outage may have left a
    /// gap, which needs a full backup.
    /// </summary>
    public void NoteWriter(WriterState writer, Instant now)
    {
        var hasRecovered = writer.Problem is null && writer.Failures != _writerFailures;
        if (_problem is null || !hasRecovered)
            return;
        _roundDue = now;
        _backoffEnd = now;
        _writerFailures = writer.Failures;
    }

    public void OnRoundFinished(Instant now, string? skippedJobProblem)
    {
        _problem = skippedJobProblem;
        _roundDue = now + options.UpkeepInterval;
        _backoffEnd = now + options.RetryInterval;
    }

    public void OnRoundFailed(Instant now, string problem, WriterState writer)
    {
        _backoffEnd = now + options.UpkeepRetryInterval;
        _roundDue = _backoffEnd;
        _problem = problem;
        _writerFailures = writer.Problem is null ? writer.Failures : -1;
    }

    public void OnNotWriter() => _problem = null;
}

internal enum UpkeepState
{
    /// <summary>A maintenance round has just finished or failed, and the next must not begin yet.</summary>
    BackingOff,

    /// <summary>
    /// The interval between maintenance rounds is not over. A round begins early only to write a missing full backup.
    /// </summary>
    Waiting,
    Due,
}
