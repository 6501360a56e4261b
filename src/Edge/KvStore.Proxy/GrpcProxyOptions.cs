using KvStore.Grpc.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Proxy;

internal sealed record GrpcProxyOptions
{
    public required IReadOnlyList<EndpointName> Endpoints { get; init; }

    /// <summary>The options for connections to members.</summary>
    public required GrpcChannelOptions Channel { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Called for each watcher that is refused for lack of memory. Any thread; must not throw.</summary>
    public Action? OnTooManyWatchers { get; init; }

    /// <summary>The prefix of all keys. Empty: none.</summary>
    public string Namespace { get; init; } = "";

    /// <summary>
    /// The address that the proxy reports for itself in MemberList. Empty: clients get the cluster's real members.
    /// </summary>
    public string AdvertisedUrl { get; init; } = "";

    /// <summary>The prefix under which proxies register. Empty: no registration.</summary>
    public string ResolverPrefix { get; init; } = "";

    public long ResolverTtlSeconds { get; init; }

    /// <summary>How often the endpoints are replaced by the members' client URLs. Zero: never.</summary>
    public TimeSpan SyncInterval { get; init; }

    /// <summary>True: no serializable read has a lower revision than an earlier read or write.</summary>
    public bool OrdersReads { get; init; }

    /// <summary>
    /// Above this many open calls, another connection is opened. By default, KvStore accepts at least 4,096 per
    /// connection; further calls would queue behind watches and locks.
    /// </summary>
    public int CallsPerConnectionMax { get; init; } = 1000;

    /// <summary>Maximum number of cached reads, as in etcd. Each write scans them all.</summary>
    public int CacheEntriesMax { get; init; } = 2048;

    /// <summary>Maximum cache size, including requests, tokens and responses. The default is a guess.</summary>
    public long CacheBytesMax { get; init; } = 64 * 1024 * 1024;

    /// <summary>
    /// Bounds how long the cache hides a change of keys or permissions that did not pass through this proxy.
    /// </summary>
    public TimeSpan CacheAgeMax { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Maximum number of watchers of all clients. Each needs its own stream to a member, unless it can share one.
    /// </summary>
    public int WatchersMax { get; init; } = 100_000;

    /// <summary>Limit on the key bytes of all watchers. Without it, each could hold a maximum-size request.</summary>
    public long WatchKeyBytesMax { get; init; } = 64 * 1024 * 1024;

    /// <summary>
    /// One client's response buffer: a few values of the largest size. Above it, the client's watchers pause.
    /// </summary>
    public long WatchStreamBytesMax { get; init; } = 4 * 1024 * 1024;

    /// <summary>
    /// Limit for all clients' response buffers together. Above it, each buffer's limit drops to 64 KiB. The default is
    /// a guess.
    /// </summary>
    public long WatchBytesMax { get; init; } = 256 * 1024 * 1024;

    /// <summary>
    /// How long a watch that requires a leader looks for a member that has one: three default election timeouts, as in
    /// a member.
    /// </summary>
    public TimeSpan LeaderSearchTime { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Timeout of a call that the proxy can retry at another member. Equals etcd's request timeout.</summary>
    public TimeSpan AnswerTimeMax { get; init; } = TimeSpan.FromSeconds(7);

    /// <summary>
    /// After this time, a lease renewal goes to another member. Short, because many clients' renewals queue behind it.
    /// </summary>
    public TimeSpan RenewalTimeMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long open calls may run when the proxy stops. Below the listener's shutdown timeout, so each call gets a
    /// status.
    /// </summary>
    public TimeSpan StopTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long clients have after <see cref="StopTime"/> to read their last responses and disconnect. A guess; only
    /// stalled clients need it.
    /// </summary>
    public TimeSpan CloseTime { get; init; } = TimeSpan.FromSeconds(2);

    public TimeProvider Time { get; init; } = TimeProvider.System;
}
