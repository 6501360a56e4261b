using System.Net;

namespace KvStore.Grpc.Client;

/// <summary>Settings of a channel. Read when the channel is created.</summary>
public sealed record GrpcChannelOptions
{
    /// <summary>Certificates for https endpoints. Null: trust the system's roots and send no certificate.</summary>
    public TlsClientOptions? Tls { get; init; }

    /// <summary>The local address for connections; null lets the system choose.</summary>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>Maximum size of a response message. Unlimited by default, as in etcd's client.</summary>
    public int ReceiveBytesMax { get; init; } = int.MaxValue;

    /// <summary>
    /// Maximum size of a request message. A larger one is refused before it is sent. Unlimited by default.
    /// </summary>
    public int SendBytesMax { get; init; } = int.MaxValue;

    /// <summary>
    /// Time limit for a connection: TCP, TLS and the server's first frame. The default allows two repeats of a lost SYN
    /// (1 s, 2 s). <see cref="Timeout.InfiniteTimeSpan"/>: no limit.
    /// </summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Send a ping when nothing arrived for this long; null for no pings. gRPC servers refuse pings that come more
    /// often than every 5 s.
    /// </summary>
    public TimeSpan? KeepAliveTime { get; init; }

    /// <summary>Close the connection when a ping is not answered for this long.</summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// Close a connection on which nothing arrives for this long, although a health check was sent, if another endpoint
    /// or a new connection answers. Its calls end with `Unavailable`. Null: only pings detect silent servers.
    /// </summary>
    public TimeSpan? SilenceTimeout { get; init; }

    /// <summary>Maximum number of repeats after `Unavailable`, as in etcd's client.</summary>
    public int RepeatsMax { get; init; } = 100;

    /// <summary>Pause after each round over all endpoints, ±10 %, as in etcd's client.</summary>
    public TimeSpan RepeatPause { get; init; } = TimeSpan.FromMilliseconds(25);

    /// <summary>
    /// True: after a TLS failure, an endpoint is not dialled again before its back-off has passed, and calls get the
    /// same failure meanwhile. A call that reaches no endpoint is not repeated, so that the caller chooses the pause.
    /// </summary>
    public bool BacksOff { get; init; }

    /// <summary>
    /// True: if a server that never answered closes the connection, try the other scheme, to report
    /// <see cref="ConnectionCause.Scheme"/>.
    /// </summary>
    public bool ChecksScheme { get; init; }

    /// <summary>
    /// Called after each attempt to connect, with the failure, or with null after a success. Any thread; must not
    /// throw.
    /// </summary>
    public Action<EndpointName, ConnectionFailure?>? OnDialed { get; init; }

    /// <summary>
    /// Flow-control window for responses per stream. Large enough that a range of some megabytes needs few round trips.
    /// </summary>
    public int InitialStreamWindowBytes { get; init; } = 1024 * 1024;

    /// <summary>
    /// Called with one line for each event: connections made or lost, calls sent and their results. Any thread; must
    /// not throw.
    /// </summary>
    public Action<string>? OnTrace { get; init; }

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>
    /// The user agent for upgraded connections and plain HTTP requests. gRPC calls have the package's user agent.
    /// </summary>
    public string UserAgent { get; init; } = "kvstore-grpc/0.1";
}
