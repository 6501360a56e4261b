using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Conditions;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl;

/// <summary>
/// The answers collected from one address. Any part may be missing: metrics need no log-in, so they are available even
/// without a quorum, and a port that serves only gRPC has a status but no metrics.
/// </summary>
internal sealed record MemberReading(EndpointName Name)
{
    /// <summary>Errors from servers are cut to this length, so that they cannot fill the screen.</summary>
    private const int ErrorLengthMax = 300;

    public StatusResponse? Status { get; init; }

    public Exception? StatusFailure { get; init; }

    public MetricsPage? Metrics { get; init; }

    public Exception? MetricsFailure { get; init; }

    /// <summary>Why a linearizable read failed.</summary>
    public Exception? ReadFailure { get; init; }

    public IReadOnlyList<Member>? Members { get; init; }

    public Exception? MembersFailure { get; init; }

    public TopResponse? Top { get; init; }

    /// <summary>When the report came, on a monotonic clock.</summary>
    public TimeSpan TopAnswered { get; init; }

    public Exception? TopFailure { get; init; }

    /// <summary>
    /// Whether this is a gRPC proxy, which lists itself instead of the members and forwards other calls.
    /// </summary>
    public bool IsProxy { get; init; }

    /// <summary>The alarms. Fetched only if this user may not read the status, which has them too.</summary>
    public IReadOnlyList<AlarmMember> Alarms { get; init; } = [];

    /// <summary>The ID of the member that issued an auth token which this server refused, or null.</summary>
    public ulong? RefusesTokenOf { get; init; }

    /// <summary>Whether authentication is on.</summary>
    public bool? HasUsers { get; init; }

    public ulong? AuthRevision { get; init; }

    /// <summary>Whether the auth revision has changed since this address was last asked.</summary>
    public bool AreUsersChanging { get; init; }

    /// <summary>Whether two statuses in a row had the same index and revision, with nothing left to apply.</summary>
    public bool IsAtRest { get; init; }

    /// <summary>
    /// The members at which an earlier linearizable read returned a higher revision than a later one at this server.
    /// </summary>
    public IReadOnlyList<ulong> LowerThan { get; init; } = [];

    /// <summary>
    /// This server's compaction revision. Set only if the servers still disagreed on it after linearizable reads at all
    /// of them.
    /// </summary>
    public long? OddCompaction { get; init; }

    /// <summary>Whether the server denies reads to this user, so that a read does not reveal its revision.</summary>
    public bool MayNotRead { get; init; }

    /// <summary>
    /// The server's HashKV answer, or null. All hashes of one examination have the same revision and compaction
    /// revision.
    /// </summary>
    public HashKVResponse? Hash { get; init; }

    public string? WhyNoHash { get; init; }

    /// <summary>Whether the hash has failed because the member cannot read its store.</summary>
    public bool HashMetDamage { get; init; }

    public SeenHandshake? Tls { get; init; }

    /// <summary>The reading of the same server process, one interval before.</summary>
    public MemberReading? Earlier { get; init; }

    /// <summary>A lower bound of the time between <see cref="Earlier"/> and this reading.</summary>
    public TimeSpan Watched { get; init; }

    /// <summary>
    /// The data's growth in bytes per second. Zero unless it grew in both halves of the interval, so that one large
    /// write is no trend.
    /// </summary>
    public double Growth { get; init; }

    public ulong? Id => Status?.Header.MemberId ?? Metrics?.MemberId;

    /// <summary>
    /// Whether this user may not read the status. The leader and the role then come from the metrics.
    /// </summary>
    public bool IsDenied => IsAboutUsers(StatusFailure);

    public bool HasLeader => Status is { } status ? status.Leader != 0 : IsSet("etcd_server_has_leader");

    public bool IsLearner => Status?.IsLearner ?? IsSet("etcd_server_is_learner");

    public bool WaitsForStore => Status is null && Metrics is { IsOfStoreless: true };

    /// <summary>
    /// Whether a linearizable read reached a quorum. "Permission denied" counts, because servers check permissions
    /// after the quorum.
    /// </summary>
    public bool HasRead => Status is { IsLearner: false } or { IsReadReplica: true } && ReadFailure is null;

    public bool IsEtcd => Release?.StartsWith("etcd", StringComparison.Ordinal) == true;

    public double? SizeBytes => Status?.DbSize ?? Metrics?.Value("etcd_mvcc_db_total_size_in_bytes");

    /// <summary>The bytes in use, without the free pages that etcd reuses before its file grows.</summary>
    public double? UsedBytes => Status is { DbSizeInUse: > 0 } ? Status.DbSizeInUse : SizeBytes;

    /// <summary>The bytes that count against the quota. In etcd that includes the free pages.</summary>
    public double? QuotaUsedBytes => Status?.Conditions is null ? SizeBytes : UsedBytes;

    /// <summary>
    /// The storage quota in bytes: negative if there is none, and zero if it is not known. etcd has it in the status
    /// only since 3.6.
    /// </summary>
    public long QuotaSetting =>
        Status is { DbSizeQuota: not 0 }
            ? Status.DbSizeQuota
            : (long)(Metrics?.Value("etcd_server_quota_backend_bytes") ?? 0);

    /// <summary>The storage quota in bytes. Null if there is none, or if it is not known.</summary>
    public double? QuotaBytes => QuotaSetting > 0 ? QuotaSetting : null;

    /// <summary>
    /// The server's product and release, from its metrics; else null. The status cannot tell: KvStore reports an etcd
    /// version there.
    /// </summary>
    public string? Release => Metrics?.Release;

    public MemberConditions Conditions => ReportedConditions.Of(Status);

    /// <summary>Why there is no status.</summary>
    public string Error => Words(StatusFailure);

    /// <summary>
    /// Whether the status call timed out, as with a frozen process. A wrong address or certificate gives an error
    /// instead.
    /// </summary>
    public bool IsSilent =>
        ConnectionFailure.Of(StatusFailure) is { IsSlow: true }
        || StatusFailure?.GetBaseException()
            is SocketException { SocketErrorCode: SocketError.TimedOut }
                or OperationCanceledException
                or GrpcException { Code: StatusCode.DeadlineExceeded };

    /// <summary>
    /// Whether the connection was refused. Only that proves that nothing runs there: DNS or routing may fail just on
    /// this machine.
    /// </summary>
    public bool IsRefused =>
        StatusFailure?.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused };

    public double? UptimeSeconds(DateTimeOffset now) =>
        Metrics?.StartTime is { } start ? Math.Max(1, now.ToUnixTimeSeconds() - start) : null;

    public bool IsSet(string metric) => Metrics?.Value(metric) > 0;

    /// <summary>Whether a read of that moment says anything about the member at this reading's moment.</summary>
    public bool HasRoleAsIn(StatusResponse other) =>
        Status is { } own
        && (own.Leader, own.IsLearner, own.IsReadReplica) == (other.Leader, other.IsLearner, other.IsReadReplica);

    public static bool IsAboutUsers(Exception? failure) =>
        failure
            is GrpcException { Code: StatusCode.PermissionDenied }
                or GrpcException { Status.Message: "etcdserver: user name is empty" };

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
