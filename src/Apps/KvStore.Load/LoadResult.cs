namespace KvStore.Load;

internal sealed record LoadResult
{
    public required string Workload { get; init; }

    /// <summary>The number of answered calls or delivered events in the measured time.</summary>
    public required long Done { get; init; }

    /// <summary>Like <see cref="Done"/>, but in the warm-up, or after the measured time.</summary>
    public long DoneUnmeasured { get; init; }

    /// <summary>The number of calls that failed in the warm-up. They are not in <see cref="Failures"/>.</summary>
    public long FailedInWarmUp { get; init; }

    /// <summary>The measured time in seconds, without the warm-up.</summary>
    public required double Seconds { get; init; }

    public double PerSecond => Seconds > 0 ? Done / Seconds : 0;

    /// <summary>The total size of the answers.</summary>
    public long BytesReceived { get; init; }

    public required LatencySummary Latency { get; init; }

    /// <summary>
    /// The longest wait among the calls still unanswered at the end; 0 if there are none. Such calls are not in
    /// <see cref="Latency"/>.
    /// </summary>
    public double UnansweredMicros { get; init; }

    /// <summary>The value of <see cref="Done"/> for each second of the measured time.</summary>
    public required IReadOnlyList<long> Timeline { get; init; }

    /// <summary>The number of failed calls, by error.</summary>
    public required IReadOnlyDictionary<string, long> Failures { get; init; }
}
