namespace KvStore.Faults;

/// <summary>
/// The names of the situations that the history checker counts, to show that a run has exercised its rules.
/// </summary>
internal static class Cases
{
    public const string PastRead = "reads in the past";
    public const string Swap = "comparisons that held";
    public const string FailedSwap = "comparisons that failed";
    public const string UnansweredWrite = "writes without an answer";
    public const string UnansweredWriteDone = "writes without an answer that took effect";
    public const string WriteUnderLock = "writes under a lock";
    public const string ExpiredLease = "leases that expired";
    public const string RepeatedUpdate = "updates that were repeated";
    public const string ExpiredKey = "keys whose time to live ended";
    public const string TakenLock = "locks that were tried in vain";

    public static IReadOnlyList<string> All { get; } =
    [
        PastRead,
        Swap,
        FailedSwap,
        UnansweredWrite,
        UnansweredWriteDone,
        WriteUnderLock,
        ExpiredLease,
        RepeatedUpdate,
        ExpiredKey,
        TakenLock,
    ];
}
