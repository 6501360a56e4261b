namespace KvStore.Server;

/// <summary>
/// Flags of etcd 3.5 that 3.6 deprecated. KvStore still accepts them, because older manifests use them.
/// </summary>
internal static class RenamedFlags
{
    /// <summary>The prefix of experimental flags in etcd 3.5. Later versions drop it.</summary>
    public const string ExperimentalPrefix = "experimental-";

    private static readonly string[] _graduated =
    [
        "corrupt-check-time",
        "compact-hash-check-time",
        "compaction-batch-limit",
        "compaction-sleep-interval",
        "watch-progress-notify-interval",
        "warning-apply-duration",
        "warning-unary-request-duration",
        "bootstrap-defrag-threshold-megabytes",
        "memory-mlock",
        "max-learners",
        "snapshot-catchup-entries",
        "downgrade-check-time",
        "peer-skip-client-san-verification",
        "enable-distributed-tracing",
        "distributed-tracing-address",
        "distributed-tracing-service-name",
        "distributed-tracing-instance-id",
        "distributed-tracing-sampling-rate",
    ];

    /// <summary>The new name of each renamed flag, by its old name.</summary>
    public static IReadOnlyDictionary<string, string> Flags { get; } =
        _graduated.ToDictionary(name => ExperimentalPrefix + name, name => name, StringComparer.Ordinal);

    /// <summary>The feature gates that replaced boolean flags, by the flag's name.</summary>
    public static IReadOnlyDictionary<string, string> Gates { get; } =
        new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["experimental-initial-corrupt-check"] = "InitialCorruptCheck",
            ["experimental-compact-hash-check-enabled"] = "CompactHashCheck",
            ["experimental-enable-lease-checkpoint"] = "LeaseCheckpoint",
            ["experimental-enable-lease-checkpoint-persist"] = "LeaseCheckpointPersist",
            ["experimental-set-member-localaddr"] = "SetMemberLocalAddr",
            ["set-member-localaddr"] = "SetMemberLocalAddr",
            ["experimental-stop-grpc-service-on-defrag"] = "StopGRPCServiceOnDefrag",
            ["experimental-txn-mode-write-with-shared-buffer"] = "TxnModeWriteWithSharedBuffer",
        };

    /// <summary>Flags of older versions that etcd ignores with a warning.</summary>
    public static IReadOnlySet<string> Ignored { get; } =
        new HashSet<string>(StringComparer.Ordinal)
        {
            "cluster-active-size",
            "cluster-remove-delay",
            "cluster-sync-interval",
            "config",
            "force",
            "max-result-buffer",
            "max-retry-attempts",
            "peer-heartbeat-interval",
            "peer-election-timeout",
            "retry-interval",
            "snapshot",
            "v",
            "vv",
            "test.coverprofile",
            "test.outputdir",
            "enable-v2",
            "experimental-enable-v2v3",
            "proxy-failure-wait",
            "proxy-refresh-interval",
            "proxy-dial-timeout",
            "proxy-write-timeout",
            "proxy-read-timeout",
        };
}
