namespace KvStore.Grpc.Server;

/// <summary>Limits for connections. Each bounds the resources that a client can tie up in this process.</summary>
public sealed record GrpcKestrelOptions
{
    /// <summary>
    /// Enough for a port whose calls are short. It also bounds rapid resets (CVE-2023-44487) where
    /// <see cref="Guard"/> does not apply, because a reset call counts until its handler has returned.
    /// </summary>
    public const int StreamsDefault = 4096;

    /// <summary>
    /// Time limit for the TLS handshake, or for the first bytes without TLS. As in Go's net/http and etcd.
    /// </summary>
    public TimeSpan HandshakeTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Time limit for the headers of a request, against slow-loris attacks (etcd #22143). etcd 3.7 allows 5 minutes,
    /// which no normal client needs.
    /// </summary>
    public TimeSpan HeadersTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Maximum number of open calls per connection. Further calls wait in the client. etcd has no limit by default.
    /// </summary>
    public int StreamsPerConnectionMax { get; init; } = StreamsDefault;

    /// <summary>Flow-control window for requests per stream. A request of 1 MiB needs one round trip.</summary>
    public int StreamWindowBytes { get; init; } = 1024 * 1024;

    /// <summary>
    /// Flow-control window per connection: four large requests at once. A connection can make the server hold this much
    /// unread data.
    /// </summary>
    public int ConnectionWindowBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>
    /// Send a ping when nothing arrived from the client for this long; etcd's `--grpc-keepalive-interval`.
    /// </summary>
    public TimeSpan KeepAliveInterval { get; init; } = TimeSpan.FromHours(2);

    /// <summary>
    /// Close the connection when a ping is not answered for this long; etcd's `--grpc-keepalive-timeout`.
    /// </summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// Switches on the rules for gRPC clients: limits for pings and waiting calls, pings during slow uploads, and a
    /// frame for each message (Frames/FILTER.md). Null between members, which have few connections.
    /// </summary>
    public ClientGuardOptions? Guard { get; init; }

    /// <summary>
    /// How long a connection without calls stays open: for ever, as in etcd. Pings and the kernel detect dead clients,
    /// and <see cref="ConnectionLimit"/> bounds the connections. The value is finite, because Kestrel adds it to the
    /// current time.
    /// </summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromDays(3650);

    /// <summary>
    /// Maximum size of all headers of a request, in any number of CONTINUATION frames (CVE-2023-45288). Tokens of 60 kB
    /// occur in practice. A request above the limit is refused; above twice the limit, the connection ends. etcd
    /// accepts 16 MiB, which each open call could hold.
    /// </summary>
    public int RequestHeaderBytesMax { get; init; } = 128 * 1024;

    /// <summary>
    /// Maximum size of the method and target of a request; in HTTP/2, with its authority. Well above what nginx (8 KiB)
    /// and HAProxy (16 KiB) pass on by default. etcd accepts 1 MiB.
    /// </summary>
    public int RequestLineBytesMax { get; init; } = 64 * 1024;

    /// <summary>
    /// Maximum number of headers of a request; one more ends the connection. Proxies can add several hundred. The web
    /// server joins headers with the same name one by one, which takes a millisecond for a thousand.
    /// </summary>
    public int RequestHeadersMax { get; init; } = 1000;

    /// <summary>
    /// Response bytes that Kestrel buffers per stream before the writer must wait. Small enough that a thousand
    /// watchers that do not read cost only tens of megabytes (W8), and large enough for a typical answer. A stream
    /// with one of the <see cref="LargeChunks"/> holds more.
    /// </summary>
    public long ResponseBufferBytes { get; init; } = 64 * 1024;

    /// <summary>Limits the memory of all connections. Null: only their number is limited.</summary>
    public ClientMemory? Memory { get; init; }

    /// <summary>
    /// A fixed size for the kernel's receive buffer, on connections that <see cref="Memory"/> counts. Null: the kernel
    /// tunes it.
    /// </summary>
    public int? ReceiveBufferBytes { get; init; }

    /// <summary>
    /// How long a stopping server waits for an HTTP/2 client to close its connection (<see cref="LingeringClose"/>).
    /// Zero: not at all.
    /// </summary>
    public TimeSpan CloseTime { get; init; }

    /// <summary>
    /// False for a port that serves only health checks: a gRPC client then fails to connect, and uses another endpoint.
    /// </summary>
    public bool SpeaksHttp2 { get; init; } = true;

    public TimeProvider Time { get; init; } = TimeProvider.System;
}
