namespace KvStore.Benchmarks;

/// <summary>A put, and what is known of its answer. Its times are timestamps of the stopwatch.</summary>
/// <param name="Step">The step of the load in which the put was sent.</param>
/// <param name="Due">When the schedule wanted the put to be sent.</param>
/// <param name="Sent">When its first frame was ready for the socket.</param>
internal record struct SentPut(OverloadStep Step, long Due, long Sent)
{
    /// <summary>See <see cref="PutBodies"/>.</summary>
    public long Number { get; set; }

    public long Revision { get; set; }

    public long Term { get; set; }

    public PutOutcome Outcome { get; set; }

    /// <summary>The reason of <see cref="PutOutcome.Failed"/>.</summary>
    public string? Failure { get; set; }
}

internal enum PutOutcome
{
    /// <summary>The put may have been applied, or not.</summary>
    Failed,

    Done,

    /// <summary>The answer was `too many requests`.</summary>
    Refused,
}
