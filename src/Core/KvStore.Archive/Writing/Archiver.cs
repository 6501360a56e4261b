namespace KvStore.Archive;

/// <summary>
/// A member's part in its cluster's archive. It has two jobs, which each need a thread of their own because the store may hang. The
/// composition root calls each job's step, and waits for the returned time before it calls it again.
/// </summary>
public sealed class Archiver : IDisposable
{
    private readonly ChangeFeed _feed;
    private readonly ArchiveWriter _writer;
    private readonly ArchiveUpkeep _upkeep;

    public Archiver(ArchivePlatform platform, ChangeFeed feed)
    {
        _feed = feed;
        _writer = new ArchiveWriter(platform, feed);
        _upkeep = new ArchiveUpkeep(platform, feed, _writer);
    }

    /// <summary>Any thread, also while a job hangs.</summary>
    public ArchiveHealth Health
    {
        get
        {
            var (state, now) = (_writer.State, _feed.WallTime);
            var lacksBase = state.IsWriter && state.End!.Header.Span != _upkeep.SpanWithBase;
            // A follower has not looked since its last check.
            var lag = now - (state.BehindSince ?? now) - (state.HasDuty ? TimeSpan.Zero : _feed.Options.CheckInterval);
            if (lacksBase && now - ArchiveTimes.Later(state.SpanSince, _upkeep.BaseLostAt) is var withoutBase && withoutBase > lag)
                lag = withoutBase;
            return new ArchiveHealth
            {
                History = _feed.History,
                IsWriter = state.IsWriter,
                Lag = lag > TimeSpan.Zero ? lag : TimeSpan.Zero,
                End = state.End?.Header.Position,
                Problem = _feed.History == 0
                    ? "the cluster's history has no ID yet; it gets one when it has a leader and all members run this release"
                    : state.Problem ?? _upkeep.Problem ?? (lacksBase ? "waiting for a base" : ClockProblem(state.End, now)),
                Failures = state.Failures + _upkeep.Failures,
                Gaps = state.Gaps + _upkeep.Gaps,
            };
        }
    }

    /// <summary>True unless the archive is known to have all that this member has applied. Any thread.</summary>
    public bool HasUnarchivedChanges => _feed.Head.Last.Index > _writer.State.Covered;

    public TimeSpan StepWriting() => _writer.Step();

    public TimeSpan StepUpkeep() => _upkeep.Step();

    /// <summary>On the thread of <see cref="StepWriting"/>, when the member applies no more: writes what is left, until a failure.</summary>
    public void FinishWriting()
    {
        _writer.BeginStop();
        while (_writer.Step() == TimeSpan.Zero)
            continue;
    }

    /// <summary>On the job's thread, after an exception that its step does not expect. The job goes on after a pause.</summary>
    public void OnWritingFailed(string problem) => _writer.OnFailure(problem);

    /// <inheritdoc cref="OnWritingFailed"/>
    public void OnUpkeepFailed(string problem) => _upkeep.OnFailure(problem);

    /// <summary>Only when both jobs have ended.</summary>
    public void Dispose()
    {
        _upkeep.Dispose();
        _writer.Dispose();
    }

    private static string? ClockProblem(SegmentEnd? end, DateTime now) => end?.Header.Time - now > ArchiveTimes.ClockErrorMax
        ? $"the archive's last change has the time {ArchiveTimes.Text(end!.Header.Time)}, which is in the future: a member's clock is or was wrong"
        : null;
}

/// <summary>The archive as one member sees it.</summary>
public sealed record ArchiveHealth
{
    /// <summary>Zero until the cluster has chosen it.</summary>
    public required ulong History { get; init; }

    public required bool IsWriter { get; init; }

    /// <summary>The age of the oldest change that a restore would not bring back.</summary>
    public required TimeSpan Lag { get; init; }

    /// <summary>The last archived change that this member knows of.</summary>
    public required ArchivePosition? End { get; init; }

    public required string? Problem { get; init; }

    /// <summary>Failed attempts since the member's start.</summary>
    public required long Failures { get; init; }

    /// <summary>Gaps that this member has left or found since its start.</summary>
    public required long Gaps { get; init; }
}
