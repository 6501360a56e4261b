using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// Finds the stalls among a probe's syncs. A server's own writes and deletions stall the probe, too, so a stall never
/// changes a verdict. Each stall is told with the disk's traffic: much traffic points to a program on this machine, and
/// little to the disk or its host.
/// </summary>
internal sealed class SyncTimeline(ProbedSync[] syncs)
{
    /// <summary>Half of what Kubernetes' load allows a write, which may wait for two syncs.</summary>
    public static readonly TimeSpan StallMin = TimeSpan.FromMilliseconds(50);

    /// <summary>A guess, between the gaps within a series of stalls and the time that each trial can spare.</summary>
    private static readonly TimeSpan _quietMin = TimeSpan.FromSeconds(3);

    /// <summary>A disk with a cache takes writes at once and stalls later, so earlier traffic counts, too.</summary>
    private static readonly TimeSpan _lookBack = TimeSpan.FromSeconds(1);

    /// <summary>Only finished syncs count, so a disk that hangs does not become quiet.</summary>
    public bool EndsQuiet =>
        syncs is [.., var last] && last.Began - Array.FindLast(syncs, static sync => sync.IsSlow).Ended >= _quietMin;

    /// <summary>The stalls that overlap a time. Slow syncs in a row are one stall.</summary>
    public IEnumerable<DiskStall> Stalls(TimeSpan from, TimeSpan to)
    {
        for (var i = 0; i < syncs.Length; i++)
        {
            if (!syncs[i].IsSlow)
                continue;
            var first = syncs[i];
            while (i + 1 < syncs.Length && syncs[i + 1].IsSlow)
                i++;
            var last = syncs[i];
            var before = syncs.LastOrDefault(sync => sync.Ended <= first.Began - _lookBack, syncs[0]);
            if (last.Ended > from && first.Began < to)
                yield return new DiskStall(
                    first.Began - from,
                    last.Ended - first.Began,
                    last.Traffic.Since(before.Traffic)
                );
        }
    }
}

/// <summary>One sync of the probe, and the disk's counts after it.</summary>
internal readonly record struct ProbedSync(TimeSpan Began, TimeSpan Took, DiskTraffic Traffic)
{
    public TimeSpan Ended => Began + Took;

    public bool IsSlow => Took >= SyncTimeline.StallMin;
}

/// <summary>A time of slow syncs, and the disk's traffic in it and in the second before.</summary>
internal sealed record DiskStall(TimeSpan At, TimeSpan Length, DiskTraffic Traffic)
{
    private const int ToldMax = 3;

    /// <summary>The sum of the stalls, and the longest of them.</summary>
    public static string Summarize(IReadOnlyList<DiskStall> stalls)
    {
        var millis = stalls.Sum(static stall => stall.Length.TotalMilliseconds);
        var longest = string.Join("; ", stalls.OrderByDescending(static stall => stall.Length).Take(ToldMax));
        return stalls.Count switch
        {
            0 => "none",
            <= ToldMax => longest,
            _ => Invariant($"{longest}; {stalls.Count} with {millis:N0} ms in all"),
        };
    }

    /// <summary>The probe itself writes, so only a device without counts has no traffic.</summary>
    public override string ToString()
    {
        var traffic =
            Traffic == default
                ? "traffic unknown"
                : Invariant($"{Traffic.WrittenBytes / 1e6:N0} MB written, {Traffic.DiscardedBytes / 1e6:N0} discarded");
        return Invariant($"{Length.TotalMilliseconds:N0} ms at {At.TotalSeconds:0.0} s ({traffic})");
    }
}
