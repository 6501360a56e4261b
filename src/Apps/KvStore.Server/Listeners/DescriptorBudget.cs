using KvStore.Grpc.Server;

namespace KvStore.Server;

/// <summary>
/// Divides the file descriptors between the store and the connections. Otherwise a flood of connections could starve
/// the log and the store, and stop the member.
/// </summary>
internal sealed record DescriptorBudget
{
    /// <summary>
    /// File descriptors reserved for the member itself. An idle member uses 35 as a native build, and about 200 on
    /// .NET's runtime. The rest of the reserve is for log files, snapshots and calls to peers.
    /// </summary>
    private const int Reserved = 300;

    /// <summary>
    /// KvStore's default limit for RocksDB's open files. Above it, RocksDB closes and reopens rarely used files.
    /// </summary>
    private const int StoreFilesMax = 1024;

    /// <summary>Enough for probes and one or two metrics collectors.</summary>
    private const int MetricsConnectionsMin = 32;

    /// <summary>The metrics port gets 1/64 of the descriptors, if the memory allows as many connections.</summary>
    private const int MetricsShare = 64;

    /// <summary>
    /// The metrics port gets one connection for this many bytes of working memory. No budget counts these connections,
    /// so at 64 KiB each they are held to a sixteenth of that memory.
    /// </summary>
    private const long WorkBytesPerMetricsConnection = MemoryBudget.Mebi;

    /// <summary>Deleted files whose space is still being freed get 1/16 of the shared descriptors.</summary>
    private const int HeldFilesShare = 16;

    /// <summary>
    /// The upper limit for peer connections. Members need only a few to each other; the rest is for connections that
    /// are still in their handshake.
    /// </summary>
    private const int PeerConnectionsMax = 256;

    /// <summary>
    /// A member with fewer client connections is not useful. A limit of 560 open files leaves this many.
    /// </summary>
    private const int ClientConnectionsMin = 128;

    /// <summary>The system's limit of open files. Zero: unknown.</summary>
    public required long Limit { get; init; }

    public required int StoreFiles { get; init; }

    /// <summary>Deleted files that <see cref="KvStore.Platform.Linux.SpaceRelease"/> may keep open.</summary>
    public required int HeldFiles { get; init; }

    public required ConnectionLimit Clients { get; init; }

    public required ConnectionLimit Peers { get; init; }

    public required ConnectionLimit Metrics { get; init; }

    /// <exception cref="StartException">The limit is too low.</exception>
    public static DescriptorBudget Of(MemoryBudget memory, ILogger logger) =>
        Share((long)Math.Min(ProcessFacts.DescriptorLimit, int.MaxValue), memory, logger);

    internal static DescriptorBudget Share(long limit, MemoryBudget memory, ILogger logger)
    {
        var known = limit > 0 ? limit : int.MaxValue;
        var metricsFitting = Math.Min(known / MetricsShare, memory.WorkBytes / WorkBytesPerMetricsConnection);
        var metrics = (int)Math.Max(MetricsConnectionsMin, metricsFitting);
        // With the common limit of 1,024, clients get more than a third of the descriptors.
        var shared = Math.Max(0, known - Reserved - metrics);
        var store = (int)Math.Min(StoreFilesMax, shared / 4);
        var peers = (int)Math.Min(PeerConnectionsMax, shared / 8);
        var held = (int)Math.Min(StoreFilesMax, shared / HeldFilesShare);
        var clients = (int)(shared - store - held - peers);
        if (clients < ClientConnectionsMin)
        {
            throw new StartException(
                $"the open-files limit of {limit} is too low; raise it to 1000 or more (ulimit -n, or LimitNOFILE in systemd)"
            );
        }

        return new DescriptorBudget
        {
            Limit = limit,
            StoreFiles = store,
            HeldFiles = held,
            Clients = Make("client", clients, "raise the open-files limit (ulimit -n, or LimitNOFILE in systemd)"),
            Peers = Make("peer", peers, "let only members connect to --listen-peer-urls"),
            Metrics = Make(
                "metrics",
                metrics,
                "close unused connections, or raise the limits of open files and memory"
            ),
        };

        ConnectionLimit Make(string endpoint, int max, string advice) =>
            new(max, TimeProvider.System, refused =>
                logger.Warn(
                    "too many connections; new ones are closed",
                    ("endpoint", endpoint),
                    ("connections-max", max),
                    ("refused", refused),
                    ("open-files-limit", limit),
                    ("advice", advice)
                )
            );
    }
}
