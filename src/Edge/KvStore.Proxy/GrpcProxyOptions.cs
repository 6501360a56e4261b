using KvStore.Grpc.Client;

namespace KvStore.Proxy;

/// <summary>Settings and limits of a <see cref="GrpcProxy"/>.</summary>
public sealed record GrpcProxyOptions
{
    public required IReadOnlyList<EndpointName> Endpoints { get; init; }

    /// <summary>For the connections to the members.</summary>
    public required GrpcChannelOptions Channel { get; init; }

    /// <summary>Called with a fixed text and an error. Any thread; must not throw.</summary>
    public required Action<string, string> OnWarning { get; init; }

    /// <summary>The prefix of all keys. Empty: none.</summary>
    public string Namespace { get; init; } = "";

    /// <summary>The proxy's address in the member list. Empty: clients get the cluster's own list.</summary>
    public string AdvertisedUrl { get; init; } = "";

    /// <summary>The prefix under which proxies register. Empty: no registration.</summary>
    public string ResolverPrefix { get; init; } = "";

    public long ResolverTtlSeconds { get; init; }

    /// <summary>How often the endpoints are replaced by the members' client URLs. Zero: never.</summary>
    public TimeSpan SyncInterval { get; init; }

    /// <summary>True: no serializable read has a lower revision than an earlier read or write.</summary>
    public bool OrdersReads { get; init; }

    /// <summary>
    /// Open calls on one connection to a member. KvStore accepts 4,096; further calls would wait behind watches and
    /// locks.
    /// </summary>
    public int CallsPerConnectionMax { get; init; } = 1000;

    /// <summary>As in etcd. Each write compares its keys with all entries.</summary>
    public int CacheEntriesMax { get; init; } = 2048;

    /// <summary>For requests, tokens and answers together. A guess.</summary>
    public long CacheBytesMax { get; init; } = 64 * 1024 * 1024;

    /// <summary>
    /// Bounds how long the cache hides a change of keys or permissions that did not pass through this proxy.
    /// </summary>
    public TimeSpan CacheAgeMax { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Of all clients. A watcher that shares nothing has a call of its own to a member.</summary>
    public int WatchersMax { get; init; } = 100_000;

    /// <summary>The keys of all watchers. Without this limit, each could hold a request of the largest size.</summary>
    public long WatchKeyBytesMax { get; init; } = 64 * 1024 * 1024;

    /// <summary>
    /// Responses that wait for one client: a few values of the largest size. Above it, the client's watchers pause.
    /// </summary>
    public long WatchStreamBytesMax { get; init; } = 4 * 1024 * 1024;

    /// <summary>Responses that wait for all clients. Above it, watchers pause much earlier. A guess.</summary>
    public long WatchBytesMax { get; init; } = 256 * 1024 * 1024;

    /// <summary>
    /// How long a watch that requires a leader looks for a member that has one: three default election timeouts, as in
    /// a member.
    /// </summary>
    public TimeSpan LeaderSearchTime { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// How long a member may take for a call that the proxy can repeat elsewhere. etcd's own limit for a request.
    /// </summary>
    public TimeSpan AnswerTimeMax { get; init; } = TimeSpan.FromSeconds(7);

    /// <summary>
    /// After this time a renewal goes to another member. Short, because the leases of many clients wait behind it.
    /// </summary>
    public TimeSpan RenewalTimeMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long open calls may go on when the proxy stops. Shorter than the listener's patience, so that each call gets
    /// a status.
    /// </summary>
    public TimeSpan StopTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long clients then have to read their last answers and close their connections. A guess; it matters only for
    /// a client that stalls.
    /// </summary>
    public TimeSpan CloseTime { get; init; } = TimeSpan.FromSeconds(2);

    public TimeProvider Time { get; init; } = TimeProvider.System;
}
