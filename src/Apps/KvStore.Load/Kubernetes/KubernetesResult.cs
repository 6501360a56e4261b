using static System.FormattableString;

namespace KvStore.Load;

/// <summary>
/// The result of a <see cref="KubernetesRun"/>. All latencies count from the moment when the call was due.
/// </summary>
internal sealed record KubernetesResult
{
    /// <summary>The limit for the 99th percentile of write latency, and of event latency.</summary>
    private const double WriteMillisMax = 100;

    /// <summary>
    /// The limit for a watch to reach the store's revision. An API server waits this long for a fresh cache, then
    /// refuses the client's read.
    /// </summary>
    private const double ProgressMillisMax = 3000;

    public required int Nodes { get; init; }

    public bool Passed => Reasons.Count == 0;

    /// <summary>Why the run failed at this cluster size; empty if it passed.</summary>
    public IReadOnlyList<string> Reasons =>
        [
            .. FaultReasons(),
            .. Failures.Select(static each => Invariant($"{each.Value:n0} failed: {each.Key}")),
            .. TimeReasons(),
        ];

    /// <summary>The measured time.</summary>
    public required double Seconds { get; init; }

    public required double PeriodSeconds { get; init; }

    public required long StoredKeys { get; init; }

    /// <summary>The size of the values, without history.</summary>
    public required long StoredBytes { get; init; }

    /// <summary>False if the lists used Range, because the cluster lacks RangeStream or the plan forbids it.</summary>
    public required bool UsedRangeStream { get; init; }

    public required LatencySummary Writes { get; init; }

    /// <summary>The latency of watch events, from the moment when their write was due.</summary>
    public required LatencySummary Events { get; init; }

    /// <summary>The latency of reading the store's revision and waiting until a watch has reached it.</summary>
    public required LatencySummary Progress { get; init; }

    public required LatencySummary Reads { get; init; }

    public required LatencySummary Counts { get; init; }

    public required LatencySummary Lists { get; init; }

    public required LatencySummary Compactions { get; init; }

    /// <summary>
    /// How late the load generator started its calls. All other latencies include this. If it is long, the generator's
    /// machine is too busy.
    /// </summary>
    public required LatencySummary OwnDelay { get; init; }

    /// <summary>The number of failed calls, by call and error.</summary>
    public required IReadOnlyDictionary<string, long> Failures { get; init; }

    public required KubernetesFaults Faults { get; init; }

    private IEnumerable<string> FaultReasons()
    {
        (string Name, long Count)[] faults =
        [
            ("acknowledged writes that are missing", Faults.MissingWrites),
            ("values that were not written", Faults.WrongValues),
            ("missing events", Faults.MissingEvents),
            ("doubled events", Faults.DoubledEvents),
            ("events out of order", Faults.ReorderedEvents),
            ("events that do not match their write", Faults.WrongEvents),
        ];
        return faults
            .Where(static fault => fault.Count > 0)
            .Select(static fault => Invariant($"{fault.Name}: {fault.Count:n0}"));
    }

    private IEnumerable<string> TimeReasons()
    {
        foreach (var (name, times) in new[] { ("writes", Writes), ("events", Events) })
        {
            if (times.Micros(99) / 1000 is >= WriteMillisMax and var millis)
                yield return Invariant(
                    $"99 % of the {name} took up to {millis:n0} ms; the limit is {WriteMillisMax:n0} ms"
                );
        }

        if (Progress.Micros(100) / 1000 is > ProgressMillisMax and var slowest)
            yield return Invariant($"progress took up to {slowest:n0} ms; the limit is {ProgressMillisMax:n0} ms");
        (string Name, LatencySummary Times)[] required =
        [
            ("write", Writes),
            ("event", Events),
            ("progress", Progress),
            ("list", Lists),
            ("compaction", Compactions),
        ];
        foreach (var (name, times) in required)
        {
            if (times.Count == 0)
                yield return $"no {name} was measured";
        }
    }
}

/// <summary>Counts of answers that no correct store gives, however slow it is.</summary>
internal sealed record KubernetesFaults
{
    /// <summary>A key was older than its last acknowledged write.</summary>
    public long MissingWrites { get; init; }

    /// <summary>A key had a value or a revision that the run did not write.</summary>
    public long WrongValues { get; init; }

    public long MissingEvents { get; init; }

    public long DoubledEvents { get; init; }

    /// <summary>An event came after a later event, or after a progress notification that covered it.</summary>
    public long ReorderedEvents { get; init; }

    /// <summary>An event differed from its write in the value, the revision or the previous revision.</summary>
    public long WrongEvents { get; init; }

    /// <summary>The first faults, with their keys and revisions.</summary>
    public IReadOnlyList<string> Examples { get; init; } = [];
}
