namespace KvStore.Node;

/// <summary>What a member knows of one of its writes when it has applied it.</summary>
/// <param name="Cost">The cost of the write.</param>
/// <param name="Took">The time since its admission.</param>
/// <param name="Silence">The last part of that time, in which no write of this member was applied.</param>
/// <param name="OwnBytes">The cost of the member's unfinished writes at that admission, including this write.</param>
/// <param name="OwnTime">The time that the log needed for all these unfinished writes.</param>
/// <param name="OwnBatchBytes">At most this much of the member's writes was committed together with the write.</param>
/// <param name="ClusterBytes">The cost of all members' entries that were applied since that admission.</param>
/// <param name="Members">The number of members.</param>
public readonly record struct WriteSample(
    long Cost,
    TimeSpan Took,
    TimeSpan Silence,
    long OwnBytes,
    TimeSpan OwnTime,
    long OwnBatchBytes,
    long ClusterBytes,
    int Members
)
{
    /// <summary>A log that pauses, and moves less than this, has stood still: disks and links are wider.</summary>
    private const double StalledBytesPerSecond = 512 << 10;

    /// <summary>True if the write waited in the queue before its admission.</summary>
    public required bool HasWaited { get; init; }

    internal double ClusterBytesPerSecond => ClusterBytes / Took.TotalSeconds;

    /// <summary>What a member has in a short log at most: the smallest window, and this write.</summary>
    internal long ShortBytes => WriteWindow.BytesMin + Cost;

    internal bool WasLogShort => WasBatchSmall && OwnBytes <= ShortBytes && ClusterBytes <= Members * ShortBytes;

    internal bool HasStalled => ClusterBytesPerSecond <= StalledBytesPerSecond && FollowsPause && WasBatchSmall;

    /// <summary>True after a slow sync or in an idle log; false while replies trickle in.</summary>
    internal bool FollowsPause => Silence > Took / 3;

    /// <summary>False if the size of the write's batch may explain its time, as on a narrow disk.</summary>
    private bool WasBatchSmall => OwnBatchBytes <= (2 * WriteWindow.BytesMin) + Cost;
}
