using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Asks the cluster how long leases have left, and caches the answers, because keys share leases.</summary>
internal sealed class LeaseTimes(KvClient client, CancellationToken stopping)
{
    /// <summary>The cache is emptied at this size, which is a few megabytes.</summary>
    private const int LeasesMax = 100_000;

    private readonly Dictionary<long, long> _seconds = [];

    /// <summary>Zero if the lease does not exist, and otherwise at least 1.</summary>
    public async ValueTask<long> SecondsLeftAsync(long lease)
    {
        if (_seconds.TryGetValue(lease, out var known))
            return known;
        if (_seconds.Count == LeasesMax)
            _seconds.Clear();
        return _seconds[lease] = await AskAsync(lease);
    }

    /// <summary>As <see cref="SecondsLeftAsync"/>, but without the cache, and thread-safe.</summary>
    public async Task<long> AskAsync(long lease)
    {
        var answer = await client.Lease.TimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease }, stopping);
        return answer.TTL < 0 ? 0 : Math.Max(answer.TTL, 1);
    }
}
