using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Checks that no lease expires early (L1, L2, L5). After a grant or renewal, a lease must live for its TTL from the
/// time of the request, apart from the simulated clock drift. Clients never revoke leases in these runs.
/// </summary>
public sealed class LeaseClocks(SimulatedWorld world)
{
    /// <summary>A simulated process's clock runs at most this many percent too fast.</summary>
    private const int FastestPercent = 2;

    private readonly Dictionary<LeaseId, Instant> _until = [];
    private readonly HashSet<LeaseId> _ended = [];

    public long Judged { get; private set; }

    /// <summary>Records a grant or renewal. <paramref name="asked"/> is the true time of the request.</summary>
    public void OnRenewed(LeaseId lease, Instant asked, long ttlSeconds)
    {
        var until = asked + (TimeSpan.FromSeconds(ttlSeconds) * (100 - FastestPercent) / 100);
        if (!_until.TryGetValue(lease, out var before) || before < until)
            _until[lease] = until;
    }

    public bool HasEnded(LeaseId lease) => _ended.Contains(lease);

    /// <summary>Checks that a lease whose expiry a member has applied did not expire early.</summary>
    public void OnExpired(LeaseId lease)
    {
        _ended.Add(lease);
        if (!_until.TryGetValue(lease, out var until))
            return;
        Judged++;
        if (world.Now < until)
            world.Fail($"lease {lease} ended {(until - world.Now).TotalMilliseconds} ms before its time");
    }
}
