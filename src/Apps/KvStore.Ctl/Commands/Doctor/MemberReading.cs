using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// What one address has answered. Any part may be missing: metrics need no log-in, so they are there without a quorum,
/// and a port that serves only gRPC has a status but no metrics.
/// </summary>
internal sealed record MemberReading(EndpointName Name)
{
    /// <summary>Errors come from servers, and must not fill the screen.</summary>
    private const int ErrorLengthMax = 300;

    public StatusResponse? Status { get; init; }

    public Exception? StatusFailure { get; init; }

    public MetricsPage? Metrics { get; init; }

    public Exception? MetricsFailure { get; init; }

    /// <summary>Why a linearizable read failed.</summary>
    public Exception? ReadFailure { get; init; }

    public IReadOnlyList<Member>? Members { get; init; }

    public Exception? MembersFailure { get; init; }

    /// <summary>A gRPC proxy lists itself in place of the members, and passes the other calls on.</summary>
    public bool IsProxy { get; init; }

    /// <summary>Asked for only if this user may not read the status, which has them too.</summary>
    public IReadOnlyList<AlarmMember> Alarms { get; init; } = [];

    /// <summary>The member whose token this server has refused.</summary>
    public ulong? RefusesTokenOf { get; init; }

    /// <summary>Whether authentication is on.</summary>
    public bool? HasUsers { get; init; }

    public ulong? AuthRevision { get; init; }

    /// <summary>The revision of users and roles was another one when this address was asked before.</summary>
    public bool AreUsersChanging { get; init; }

    /// <summary>Two statuses in a row had the same entry and revision, and nothing was left to apply.</summary>
    public bool IsAtRest { get; init; }

    /// <summary>The members at which a linearizable read showed a higher revision than a later one here.</summary>
    public IReadOnlyList<ulong> LowerThan { get; init; } = [];

    /// <summary>
    /// Set only if it has stayed another one than at other servers, across linearizable reads at all of them.
    /// </summary>
    public long? OddCompaction { get; init; }

    /// <summary>Reads are refused for this user, so they show no revision.</summary>
    public bool MayNotRead { get; init; }

    /// <summary>All hashes of one examination are of the same revision and compaction.</summary>
    public HashKVResponse? Hash { get; init; }

    public string? WhyNoHash { get; init; }

    public SeenHandshake? Tls { get; init; }

    /// <summary>The same process, one interval before.</summary>
    public MemberReading? Earlier { get; init; }

    /// <summary>The time since <see cref="Earlier"/>, at least.</summary>
    public TimeSpan Watched { get; init; }

    /// <summary>
    /// In bytes per second. Zero unless the data grew in both halves of the interval, so that one large write is no
    /// trend.
    /// </summary>
    public double Growth { get; init; }

    public ulong? Id => Status?.Header.MemberId ?? Metrics?.MemberId;

    /// <summary>
    /// A majority has confirmed a linearizable read. Servers ask it before they look at the user's permissions.
    /// </summary>
    public bool HasRead => Status is { IsLearner: false } or { IsReadReplica: true } && ReadFailure is null;

    public bool IsEtcd => Release?.StartsWith("etcd", StringComparison.Ordinal) == true;

    public double? SizeBytes => Status?.DbSize ?? Metrics?.Value("etcd_mvcc_db_total_size_in_bytes");

    /// <summary>etcd uses the free pages of its file before it lets the file grow.</summary>
    public double? UsedBytes => Status is { DbSizeInUse: > 0 } ? Status.DbSizeInUse : SizeBytes;

    /// <summary>Null if there is no quota, or if it is not known. etcd has it in the status only since 3.6.</summary>
    public double? QuotaBytes =>
        (Status is { DbSizeQuota: not 0 } ? Status.DbSizeQuota : Metrics?.Value("etcd_server_quota_backend_bytes"))
            is > 0
                and var bytes
            ? bytes
            : null;

    /// <summary>Null without metrics, because the status of KvStore names a version of etcd.</summary>
    public string? Release => Metrics?.Release;

    /// <summary>Why there is no status.</summary>
    public string Error => Words(StatusFailure);

    /// <summary>
    /// A frozen process gives no answer of any kind, while a wrong address or certificate gives an error.
    /// </summary>
    public bool IsSilent =>
        StatusFailure?.GetBaseException()
            is SocketException { SocketErrorCode: SocketError.TimedOut }
                or OperationCanceledException
                or GrpcException { Code: StatusCode.DeadlineExceeded };

    /// <summary>
    /// Only this shows that nothing runs at the address. A name or a route may be missing only from here.
    /// </summary>
    public bool IsRefused =>
        StatusFailure?.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused };

    public double? UptimeSeconds(DateTimeOffset now) =>
        Metrics?.StartTime is { } start ? Math.Max(1, now.ToUnixTimeSeconds() - start) : null;

    /// <summary>The error of a member without a vote that has stopped serving.</summary>
    public static string? SuspensionIn(StatusResponse? status) =>
        status?.Errors.FirstOrDefault(static error =>
            error.StartsWith(KvStoreErrors.SuspendedPrefix, StringComparison.Ordinal)
        );

    public static string? StallIn(StatusResponse status)
    {
        var stall = status.Errors.FirstOrDefault(static error =>
            error.StartsWith(KvStoreErrors.StalledPrefix, StringComparison.Ordinal)
        );
        return stall?[KvStoreErrors.StalledPrefix.Length..];
    }

    public static string Words(Exception? failure)
    {
        var text = ConnectionFailure.Of(failure)?.Reason
            ?? failure switch
            {
                null
                or OperationCanceledException
                or GrpcException { Code: StatusCode.DeadlineExceeded or StatusCode.Canceled } => "timed out",
                _ => failure.Message,
            };
        return string.Concat(text.EnumerateRunes().Take(ErrorLengthMax));
    }
}
