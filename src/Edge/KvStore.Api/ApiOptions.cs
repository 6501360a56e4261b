using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Limits of the services, and the versions that the server reports.</summary>
public sealed record ApiOptions
{
    /// <summary>
    /// The etcd API level in StatusResponse and /version. Clients parse it, so it is purely numeric. Kubernetes
    /// requests progress only from 3.5.13 on.
    /// </summary>
    public string EtcdVersion { get; init; } = "3.7.1";

    /// <summary>The version of the program that runs the member, for /version. Null: not shown.</summary>
    public string? Release { get; init; }

    /// <summary>The level of the stored data, as etcd 3.6 and later name it.</summary>
    public string StorageVersion { get; init; } = SnapshotImage.StorageVersion;

    /// <summary>--max-request-bytes: the largest command.</summary>
    public int RequestBytesMax { get; init; } = 1_572_864;

    /// <summary>
    /// Maximum size of an answer that is built in one array, the same as the state machine's. A range in key order is
    /// sent while it is read, and may have 2 GiB, as in etcd.
    /// </summary>
    public int ResponseBytesMax { get; init; } = ApplierOptions.ResponseBytesDefault;

    /// <summary>--audit-log; null if it is off. The node and the middleware must report to the same trail.</summary>
    public AuditTrail? Audit { get; init; }

    /// <summary>For the status. Null if the member has no zone, and the default priority.</summary>
    public Protocol.Etcd.Placement? Placement { get; init; }

    /// <summary>Null unless the member has an archive.</summary>
    public Func<Protocol.Archives.ArchiveStatus>? ArchiveStatus { get; init; }

    /// <summary>--max-txn-ops.</summary>
    public int TxnOpsMax { get; init; } = 128;

    /// <summary>--quota-backend-bytes as given: 0 means etcd's 2 GiB, a negative value means no quota.</summary>
    public long QuotaBytes { get; init; }

    /// <summary>
    /// Memory of all calls that a limit has refused and whose answers wait: about 8,000 small calls, or 40 of the
    /// largest size. Further refusals are answered at once.
    /// </summary>
    public long DelayedRefusalBytesMax { get; init; } = 64 * 1024 * 1024;

    /// <summary>
    /// Reads of clients that may wait for the disk at once. The pool has a thread for each core, and gets 64 more while
    /// all of them wait (ThreadPoolGuard). So 16 remain for other work.
    /// </summary>
    public int DiskReadsMax { get; init; } = Environment.ProcessorCount + 48;

    /// <summary>--heartbeat-interval: the time between two ticks of the node.</summary>
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>--election-timeout in ticks.</summary>
    public int ElectionTicks { get; init; } = 10;

    public TimeSpan ElectionTimeout => TickInterval * ElectionTicks;

    /// <summary>
    /// Time limit for a request: 5 s for the work plus two elections, as in etcd (config.go, ReqTimeout).
    /// </summary>
    public TimeSpan RequestTimeout => TimeSpan.FromSeconds(5) + (2 * ElectionTimeout);

    /// <summary>
    /// Extra time after <see cref="RequestTimeout"/> before the table of waiting calls ends a call. The node knows why
    /// a request waits, so it should end the call first, with a better error.
    /// </summary>
    public TimeSpan TimeoutSlack { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How often waiting calls are checked for expired ones, which is also the precision of the time limit. Infinite:
    /// the server calls <see cref="PendingCalls.Expire"/> itself.
    /// </summary>
    public TimeSpan SweepInterval { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// Responses that may wait for a watch client. Above it, no further requests of that client are read. The client's
    /// writer may hold as many again.
    /// </summary>
    public int WatchResponsesMax { get; init; } = 512;

    /// <summary>
    /// A watch stream is flushed after this many bytes, even if more are waiting. It is the size of one HTTP/2 turn.
    /// </summary>
    public int WatchFlushBytes { get; init; } = 64 * 1024;

    /// <summary>Pause before a message is offered again to a lane that is full.</summary>
    public TimeSpan LaneRetryInterval { get; init; } = TimeSpan.FromMilliseconds(1);

    public MemoryOptions Memory { get; init; } = new();

    public TopOptions Top { get; init; } = new();

    public ServiceEvents Events { get; init; } = new();

    /// <summary>The budgets of the middleware must report to the same object.</summary>
    public LoadRefusals Refusals { get; init; } = new(TimeProvider.System, onRefused: null);

    public required TimeProvider Time { get; init; }
}
