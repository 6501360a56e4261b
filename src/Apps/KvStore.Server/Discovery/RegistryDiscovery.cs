using System.Globalization;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Finds a new cluster's members with a discovery service, as etcd's v3 discovery does. Each member registers, and
/// waits for the configured number. The first ones form the cluster; later ones get "cluster is full".
/// </summary>
internal sealed class RegistryDiscovery(ILogger logger, TimeProvider time)
{
    /// <summary>As in etcd, the backoff starts at 2 s and doubles, up to 2 to this power in seconds.</summary>
    private const int BackoffExponentMax = 8;

    /// <summary>
    /// How often to poll for new members. etcd uses a watch, but polling is simpler and enough for a few seconds.
    /// </summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(250);

    /// <exception cref="StartException">The size is missing or invalid, or the cluster is full.</exception>
    public async Task<IReadOnlyDictionary<string, IReadOnlyList<string>>> JoinAsync(
        ServerOptions options,
        DiscoverySettings discovery,
        CancellationToken stop
    )
    {
        var own = options.InitialCluster[options.Name];
        var self = MemberIdentity.OfFounder(own, discovery.Token);
        var text = string.Join(',', own.Select(url => $"{options.Name}={url}"));
        using var registry = new Registry(discovery);
        await RetryAsync("cluster status check", registry, () => CheckStatusAsync(registry, self, stop), stop);
        await RetryAsync(
            "register member itself",
            registry,
            async () =>
            {
                await registry.RegisterAsync(self, text, stop);
                return true;
            },
            stop
        );
        logger.Info(
            "registered this member at the discovery service",
            ("discovery-token", discovery.Token),
            ("member-id", self.ToString()),
            ("member", text)
        );

        for (var known = 0; ; )
        {
            var (size, members) = await RetryAsync(
                "cluster status check",
                registry,
                () => CheckStatusAsync(registry, self, stop),
                stop
            );
            if (members.Count >= size)
                return Parse(members.Take(size), options.Name);
            if (members.Count != known)
                logger.Info(
                    "waiting for peers from discovery service",
                    ("cluster-size", size),
                    ("found-peers", members.Count)
                );
            known = members.Count;
            await Task.Delay(_pollInterval, time, stop);
        }
    }

    private static async Task<(int Size, IReadOnlyList<string> Members)> CheckStatusAsync(
        Registry registry,
        MemberId self,
        CancellationToken stop
    )
    {
        var text = await registry.ReadSizeAsync(stop) ?? throw Failure("discovery: size key not found");
        // The size key may hold any text (etcd's audit finding TOB-014).
        if (!int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var size) || size <= 0)
            throw Failure("discovery: size key is bad");
        var members = await registry.ReadMembersAsync(stop);
        var position = members.TakeWhile(member => member.Id != self.ToString()).Count();
        return position < size
            ? (size, [.. members.Select(member => member.Member)])
            : throw Failure("discovery: cluster is full");
    }

    private async Task<T> RetryAsync<T>(string step, Registry registry, Func<Task<T>> attempt, CancellationToken stop)
    {
        for (var failures = 1; ; failures++)
        {
            try
            {
                await registry.ConnectAsync(stop);
                if (failures > 1 || step == "cluster status check")
                    await registry.LogInAsync(stop);
                return await attempt();
            }
            catch (GrpcException exception)
            {
                stop.ThrowIfCancellationRequested();
                var backoff = TimeSpan.FromSeconds(1 << Math.Min(failures, BackoffExponentMax));
                logger.Warn(
                    "retry connecting to discovery service",
                    ("reason", step),
                    ("backoff", backoff),
                    ("error", exception.Message)
                );
                await Task.Delay(backoff, time, stop);
            }
        }
    }

    private static Dictionary<string, IReadOnlyList<string>> Parse(IEnumerable<string> members, string self)
    {
        try
        {
            return ServerOptionsReader
                .ParseCluster(string.Join(',', members), self)
                .ToDictionary(
                    entry => entry.Key,
                    entry => (IReadOnlyList<string>)entry.Value.Order(StringComparer.Ordinal).ToArray(),
                    StringComparer.Ordinal
                );
        }
        catch (ConfigurationException exception)
        {
            throw new StartException(
                $"failed to join discovery cluster (discovery: invalid peer URL): {exception.Message}",
                exception
            );
        }
    }

    private static StartException Failure(string reason) => new($"failed to join discovery cluster ({reason})");
}
