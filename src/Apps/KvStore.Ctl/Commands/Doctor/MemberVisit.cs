using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Queries one address for the doctor: first with all calls in parallel, later again to see what has changed. Apart
/// from pauses, each of these queries takes at most about the call timeout. The first records its failures in the
/// reading (the collected answers). Not thread-safe.
/// </summary>
internal sealed class MemberVisit(string endpoint, KvClientOptions options, TimeProvider time) : IDisposable
{
    /// <summary>Added to the timeout, so that a call's own timeout fires first: its error names the cause.</summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(1);

    private static readonly RangeRequest _anyRead = new() { Key = ByteString.CopyFromUtf8("health"), CountOnly = true };

    private readonly KvClient _client = new(options with { Endpoints = [endpoint], FailsFast = true });

    public MemberReading Reading { get; private set; } = new(EndpointName.Parse(endpoint));

    public async Task AskAsync(CancellationToken stopping)
    {
        using var limit = Limited(TimeSpan.Zero, stopping);
        var metrics = TryAsync(MetricsAsync(limit.Token));
        var status = TryAsync(StatusAsync(limit.Token));
        var members = TryAsync(_client.Cluster.ListAsync(new MemberListRequest(), limit.Token));
        var read = TryAsync(_client.Kv.RangeAsync(_anyRead, limit.Token));
        var auth = TryAsync(_client.Auth.StatusAsync(new AuthStatusRequest(), limit.Token));
        var handshake = Reading.Name.IsTls
            ? HandshakeAsync(status, limit.Token)
            : Task.FromResult<SeenHandshake?>(null);
        var (page, metricsFailure) = await metrics;
        // If the member is down, cancel the other calls, or the client would redial until its timeout.
        var isStopped = Refusal(metricsFailure) is not null && !status.IsCompleted;
        if (isStopped)
            await limit.CancelAsync();
        // If the member is suspended (has stopped serving), cancel the other calls too. It refuses them, and the client
        // would keep retrying.
        var suspension = ReportedConditions.Of((await status).Value).Suspension;
        if (suspension is not null)
        {
            await handshake;
            await limit.CancelAsync();
        }

        await Task.WhenAll(status, members, read, auth, handshake);
        stopping.ThrowIfCancellationRequested();
        var answer = await status;
        var list = await members;
        var isOfAnother = page is not null && answer.Value is not null && page.MemberId != answer.Value.Header.MemberId;
        var users = await auth;
        var isProxy = list.Value?.Members.Any(static member => member.ID == 0) == true;
        var alarms = IsAboutUsers(answer.Failure)
            ? (await TryAsync(_client.Maintenance.AlarmsAsync(limit.Token))).Value
            : null;
        Reading = new MemberReading(Reading.Name)
        {
            Status = answer.Value,
            StatusFailure = isStopped ? new IOException(Refusal(metricsFailure), metricsFailure) : answer.Failure,
            Metrics = isOfAnother ? null : page,
            MetricsFailure = isOfAnother ? new IOException("this address leads to several members") : metricsFailure,
            Members = isProxy ? null : list.Value?.Members,
            IsProxy = isProxy,
            Alarms = [.. alarms?.Alarms ?? []],
            MembersFailure = suspension is null
                ? list.Failure
                : new IOException($"{KvStoreErrors.SuspendedPrefix}{suspension.Why}: {suspension.Remedy}"),
            ReadFailure = (await read).Failure is { } failed && !IsAboutUsers(failed) ? failed : null,
            // Before 3.7, etcd tells only root whether authentication is on.
            HasUsers = users.Value?.Enabled ?? (IsAboutUsers(users.Failure) ? true : null),
            AuthRevision = users.Value?.AuthRevision,
            AreUsersChanging = Reading.AuthRevision is { } before && before != users.Value?.AuthRevision,
            Tls = await handshake,
        };
    }

    /// <summary>Reads the status again. A failed call leaves the earlier status.</summary>
    public async Task RefreshStatusAsync(CancellationToken stopping)
    {
        using var limit = Limited(TimeSpan.Zero, stopping);
        var (status, _) = await TryAsync(StatusAsync(limit.Token));
        if (status is not null && status.Header.MemberId == Reading.Id)
            Reading = Reading with { Status = status };
    }

    /// <summary>
    /// Reads the status in the middle of the interval, and the status and metrics at its end. A failed call leaves the
    /// earlier values.
    /// </summary>
    public async Task WatchAsync(TimeSpan interval, CancellationToken stopping)
    {
        if (Reading.Status is not { } first)
            return;
        using var limit = Limited(interval, stopping);
        var earlier = Reading;
        var started = time.GetTimestamp();
        var growths = new List<double>();
        for (var before = first; growths.Count < 2; )
        {
            await Task.Delay(interval / 2, time, stopping);
            if (
                (await TryAsync(StatusAsync(limit.Token))).Value is not { } status
                || status.Header.MemberId != first.Header.MemberId
            )
                return;
            growths.Add((status.DbSizeInUse - before.DbSizeInUse) / time.GetElapsedTime(started).TotalSeconds);
            var isAtRest =
                (before.RaftAppliedIndex, before.Header.Revision) == (status.RaftIndex, status.Header.Revision)
                && status.RaftAppliedIndex == status.RaftIndex;
            before = status;
            started = time.GetTimestamp();
            Reading = Reading with { Status = status, Earlier = earlier, IsAtRest = isAtRest };
        }

        var page = earlier.Metrics is null ? null : (await TryAsync(MetricsAsync(limit.Token))).Value;
        Reading = Reading with
        {
            Metrics =
                page is not null && page.MemberId == earlier.Id && page.StartTime == earlier.Metrics!.StartTime
                    ? page
                    : earlier.Metrics,
            Watched = interval,
            Growth = growths.Min() > 0 ? growths.Average() : 0,
        };
    }

    /// <summary>
    /// Returns the revision of a linearizable read, or null if it fails. <paramref name="seen"/> has the revisions of
    /// earlier reads by member ID; the members with a higher one are added to the reading's LowerThan.
    /// </summary>
    public async Task<long?> ReadRevisionAsync(IReadOnlyDictionary<ulong, long> seen, CancellationToken stopping)
    {
        using var limit = Limited(TimeSpan.Zero, stopping);
        var (answer, failure) = await TryAsync(_client.Kv.RangeAsync(_anyRead, limit.Token));
        var higher = seen.Where(earlier => earlier.Value > answer?.Header?.Revision)
            .Select(static earlier => earlier.Key);
        Reading = Reading with { LowerThan = [.. Reading.LowerThan.Union(higher)], MayNotRead = IsAboutUsers(failure) };
        return answer?.Header?.Revision;
    }

    /// <summary>Returns an auth token. Null without a password, or if the log-in fails.</summary>
    public async Task<string?> LogInAsync(CancellationToken stopping)
    {
        if (options is not { User: { } user, Password: { } password })
            return null;
        using var limit = Limited(TimeSpan.Zero, stopping);
        using var channel = new GrpcChannel(endpoint, new GrpcChannelOptions { Tls = options.Tls });
        var request = new AuthenticateRequest { Name = user, Password = password };
        var answer = channel.UnaryAsync(
            "/etcdserverpb.Auth/Authenticate",
            request,
            AuthenticateResponse.Parser,
            cancellationToken: limit.Token
        );
        return (await TryAsync(answer)).Value?.Token;
    }

    public async Task TryTokenAsync(string token, ulong issuer, CancellationToken stopping)
    {
        using var limit = Limited(TimeSpan.Zero, stopping);
        using var client = new KvClient(
            options with
            {
                Endpoints = [endpoint],
                FailsFast = true,
                User = null,
                Password = null,
                Token = token,
            }
        );
        var (_, failure) = await TryAsync(client.Kv.RangeAsync(_anyRead, limit.Token));
        Reading = Reading with
        {
            RefusesTokenOf =
                (failure as GrpcException)?.Status.Message == EtcdErrors.InvalidAuthToken.Text ? issuer : null,
        };
    }

    public async Task HashAsync(HashKVRequest request, bool mayTakeLong, CancellationToken stopping)
    {
        using var limit = Limited(TimeSpan.Zero, stopping);
        var (hash, failure) = await TryAsync(
            mayTakeLong
                ? new LongCall(_client).RunAsync(
                    (sender, ending) => sender.Maintenance.HashKvAsync(request, ending),
                    stopping
                )
                : _client.Maintenance.HashKvAsync(request, limit.Token)
        );
        // Before 3.6, etcd does not say which revision it has hashed.
        if (hash is { HashRevision: 0 })
            hash.HashRevision = request.Revision > 0 ? request.Revision : hash.Header?.Revision ?? 0;
        Reading = Reading with
        {
            Hash = hash,
            HashMetDamage =
                Reading.HashMetDamage
                || (failure as GrpcException)?.Status.Message == KvStoreErrors.StoreUnreadable.Text,
            WhyNoHash =
                hash is not null ? null
                : IsAboutUsers(failure) ? "it needs the role root"
                : MemberReading.Words(failure),
        };
    }

    public void NoteOddCompaction(long? revision) => Reading = Reading with { OddCompaction = revision };

    public void SkipHash(string? why) => Reading = Reading with { Hash = null, WhyNoHash = why };

    public void Dispose() => _client.Dispose();

    private CancellationTokenSource Limited(TimeSpan pauses, CancellationToken stopping)
    {
        var source = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        source.CancelAfter(
            LongTimes.Limit(LongTimes.Pause(options.CallTimeout ?? TimeSpan.MaxValue) + pauses + _grace)
        );
        return source;
    }

    private async Task<StatusResponse> StatusAsync(CancellationToken cancellation) =>
        await _client.Maintenance.StatusWithConditionsAsync(cancellation) is { Header: not null } status
            ? status
            : throw new IOException("the status has no header");

    private async Task<MetricsPage> MetricsAsync(CancellationToken cancellation) =>
        new MetricsPage(await _client.Maintenance.MetricsAsync(cancellation)) is { MemberId: not null } page
            ? page
            : throw new IOException("/metrics is not that of a member");

    /// <summary>
    /// Inspects the TLS handshake, but only after a status has proved that the client verified this server.
    /// </summary>
    private async Task<SeenHandshake?> HandshakeAsync(
        Task<(StatusResponse? Value, Exception? Failure)> status,
        CancellationToken cancellation
    ) => (await status).Value is null ? null : await SeenHandshake.RunAsync(Reading.Name, options.Tls, cancellation);

    /// <summary>
    /// The operating system's error text if the connection was refused or the host is unknown, else null.
    /// </summary>
    private static string? Refusal(Exception? failure) =>
        failure?.GetBaseException()
            is SocketException { SocketErrorCode: SocketError.ConnectionRefused or SocketError.HostNotFound } refused
            ? refused.Message.ToLowerInvariant()
            : null;

    private static bool IsAboutUsers(Exception? failure) =>
        failure
            is GrpcException { Code: StatusCode.PermissionDenied }
                or GrpcException { Status.Message: "etcdserver: user name is empty" };

    private static async Task<(T? Value, Exception? Failure)> TryAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return (await call, null);
        }
        catch (Exception failed) when (failed is GrpcException or IOException or OperationCanceledException)
        {
            return (null, failed);
        }
    }
}
