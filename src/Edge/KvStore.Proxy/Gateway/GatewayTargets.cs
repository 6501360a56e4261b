using KvStore.Grpc.Client;

namespace KvStore.Proxy;

/// <summary>An endpoint of a cluster, with the priority and weight of its SRV record (RFC 2782).</summary>
internal sealed record ProxyTarget(EndpointName Endpoint, int Priority = 0, int Weight = 0);

/// <summary>Chooses the endpoint for each connection, and remembers which ones failed. Thread-safe.</summary>
internal sealed class GatewayTargets(IReadOnlyList<ProxyTarget> targets, TimeSpan retryDelay, TimeProvider time)
{
    /// <summary>Scales SRV weights, so that weight 0 can count as 1 and still get a small share.</summary>
    private const long WeightScale = 100;

    private readonly Lock _lock = new();
    private readonly Dictionary<ProxyTarget, long> _failedAt = [];
    private readonly Dictionary<ProxyTarget, long> _credit = targets
        .Distinct()
        .ToDictionary(static target => target, static _ => 0L);

    /// <summary>
    /// All endpoints, in the order in which to try them. Those of the lowest priority value take turns by their weights
    /// (smooth weighted round robin). Endpoints that failed come last, so that a cluster is reached as soon as it is
    /// back.
    /// </summary>
    public List<ProxyTarget> RoundRobinOrder()
    {
        lock (_lock)
        {
            var ranks = _credit
                .Keys.GroupBy(target => (HasFailed(target), target.Priority))
                .OrderBy(static rank => rank.Key)
                .ToList();
            foreach (var target in ranks[0])
                _credit[target] += ShareOf(target);
            var order = ranks.SelectMany(rank => rank.OrderByDescending(target => _credit[target])).ToList();
            _credit[order[0]] -= ranks[0].Sum(ShareOf);
            return order;
        }
    }

    /// <summary>True if the endpoint was healthy until now.</summary>
    public bool OnFailed(ProxyTarget target)
    {
        lock (_lock)
        {
            var worked = !_failedAt.ContainsKey(target);
            _failedAt[target] = time.GetTimestamp();
            return worked;
        }
    }

    /// <summary>True if the endpoint was failing until now.</summary>
    public bool OnConnected(ProxyTarget target)
    {
        lock (_lock)
            return _failedAt.Remove(target);
    }

    private static long ShareOf(ProxyTarget target) => Math.Max(1, target.Weight * WeightScale);

    private bool HasFailed(ProxyTarget target) =>
        _failedAt.TryGetValue(target, out var failed) && time.GetElapsedTime(failed) < retryDelay;
}
