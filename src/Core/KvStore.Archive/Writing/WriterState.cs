using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>What other threads may know of the writer. Immutable.</summary>
internal sealed record WriterState
{
    /// <summary>
    /// True if this member should write. With <see cref="IsWriter"/>, it has also reached the archive.
    /// </summary>
    public bool HasDuty { get; init; }

    public bool IsWriter { get; init; }

    public SegmentEnd? End { get; init; }

    /// <inheritdoc cref="QueueNeeds.KeepsOldest"/>
    public bool KeepsOldest { get; init; }

    /// <summary>The span of <see cref="End"/> has every change up to this entry.</summary>
    public LogIndex ArchivedUpTo { get; init; }

    /// <summary>The time of the oldest change that is not known to be archived.</summary>
    public DateTime? BehindSince { get; init; }

    /// <summary>Since when this member has been waiting for the span to have a base, if it has none.</summary>
    public DateTime SpanSince { get; init; }

    public string? Problem { get; init; }

    public long Failures { get; init; }

    public long Gaps { get; init; }
}
