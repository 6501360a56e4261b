using System.Security.Cryptography;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Queries a cluster in three rounds: first the given endpoints, then the members that have not answered completely
/// yet, and after an interval all of them again. The calls of a round run in parallel, so frozen members cost at most
/// one timeout per round. Then the servers' answers are compared.
/// </summary>
internal sealed class Examination(Invocation call, KvClientOptions options) : IDisposable
{
    /// <summary>
    /// Servers that disagree are asked again for this long. It is enough for an election, or a change of the members.
    /// </summary>
    private static readonly TimeSpan _settleTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The call timeout of a glance, unless --command-timeout is given. A person waits for it if a member hangs, and a
    /// healthy member needs a small part of it, even across continents.
    /// </summary>
    private static readonly TimeSpan _glanceTimeout = TimeSpan.FromSeconds(2);

    private readonly List<MemberVisit> _visits = [];
    private readonly MemberAddresses _addresses = new(options.Endpoints);
    private IReadOnlyList<Member> _members = [];
    private ulong? _clusterId;
    private List<MemberVisit> _given = [];
    private List<(Member Member, MemberVisit? Visit)> _chosen = [];
    private List<MemberVisit> _strays = [];

    /// <exception cref="ArgumentException">A given endpoint is invalid.</exception>
    public static async Task<ExaminedCluster> RunAsync(
        Invocation call,
        TimeSpan interval,
        Hashing hashing,
        CancellationToken stopping
    )
    {
        using var examination = new Examination(call, call.ClientOptions);
        return await examination.ReadAsync(interval, hashing, stopping);
    }

    /// <summary>
    /// Finds the members and reads their present state. It does not watch them, and does not compare their answers.
    /// </summary>
    /// <exception cref="ArgumentException">A given endpoint is invalid.</exception>
    public static async Task<ExaminedCluster> GlanceAsync(Invocation call)
    {
        var hasTimeout = call.IsGiven(GlobalFlags.CommandTimeoutFlag);
        var timeout = hasTimeout ? GlobalFlags.CommandTimeout(call.Line) : _glanceTimeout;
        using var examination = new Examination(call, call.ClientOptions with { CallTimeout = timeout });
        await examination.FindMembersAsync(call.Stopping);
        // The rounds may lie seconds apart, but only statuses of one moment show how far a member is behind.
        await Task.WhenAll(examination.Compared().Select(visit => visit.RefreshStatusAsync(call.Stopping)));
        call.Stopping.ThrowIfCancellationRequested();
        return examination.Facts();
    }

    public void Dispose() => _visits.ForEach(static visit => visit.Dispose());

    private async Task<ExaminedCluster> ReadAsync(TimeSpan interval, Hashing hashing, CancellationToken stopping)
    {
        await FindMembersAsync(stopping);
        await Task.WhenAll(Watched().Select(visit => visit.WatchAsync(interval, stopping)));

        for (
            var began = call.Environment.Time.GetTimestamp();
            AgreementChecks.Of(Facts()).Any() && call.Environment.Time.GetElapsedTime(began) < _settleTimeout;

        )
        {
            await Task.WhenAll(Compared().Select(visit => visit.AskAsync(stopping)));
            await Task.WhenAll(Compared().Select(visit => visit.WatchAsync(_settleTimeout / 4, stopping)));
        }

        await CrossExamination.ReadOneByOneAsync(Compared(), stopping);
        await CrossExamination.PassTokenAsync(Compared(), stopping);
        var hashes = CrossExamination.HashAsync(Compared(), hashing, stopping);
        await (
            hashing == Hashing.Always
                ? call.Progress.WhileAsync(hashes, ProgressLine.Elapsed("hashing the keys"))
                : hashes
        );
        stopping.ThrowIfCancellationRequested();
        return Facts() with
        {
            OwnCertificates = [.. OwnCertificates(call.ClientOptions.Tls)],
            ExpectedArchive = ArchiveVariables.DefaultUrl(call),
        };
    }

    /// <summary>The first two rounds.</summary>
    private async Task FindMembersAsync(CancellationToken stopping)
    {
        _given = await VisitAsync(options.Endpoints, stopping);
        _members = MembersOf(_given.Select(static visit => visit.Reading));
        var incomplete = _members.Where(member => !IsComplete(BestVisit(member, clusterId: null)?.Reading, member));
        await VisitAsync([.. incomplete.SelectMany(UrlsOf)], stopping);

        _clusterId = _given
            .Find(visit => ReferenceEquals(visit.Reading.Members, _members))
            ?.Reading.Status?.Header.ClusterId;
        _chosen =
        [
            .. _members
                .OrderBy(static member => member.Name, StringComparer.Ordinal)
                .Select(member => (member, BestVisit(member, _clusterId))),
        ];
        _strays = _given.FindAll(visit =>
            !_chosen.Exists(pair =>
                pair.Visit == visit
                || IsOf(visit.Reading, pair.Member, _clusterId)
                || (visit.Reading.Id is null && IsAdvertised(visit, pair.Member))
            )
        );
    }

    private List<MemberVisit> Watched() =>
        [.. _chosen.Select(static pair => pair.Visit).OfType<MemberVisit>().Union(_given)];

    private List<MemberVisit> Compared() =>
        Watched().FindAll(visit => visit.Reading.Status is { } status && status.Header.ClusterId == _clusterId);

    private ExaminedCluster Facts() =>
        new(
            call.Environment.Time.GetUtcNow(),
            [
                .. _chosen.Select(pair => new ExaminedMember(pair.Member, pair.Visit?.Reading)
                {
                    IsForeign = IsForeign(pair.Visit?.Reading, _clusterId),
                    IsGiven = _given.Contains(pair.Visit!),
                }),
            ],
            [.. _strays.Select(static visit => visit.Reading)]
        )
        {
            Compared = [.. Compared().Select(static visit => visit.Reading)],
        };

    /// <summary>Queries only the addresses that were not queried yet.</summary>
    private async Task<List<MemberVisit>> VisitAsync(IEnumerable<string> endpoints, CancellationToken stopping)
    {
        var before = _visits.Count;
        foreach (var endpoint in endpoints.Where(endpoint => !_visits.Exists(visit => IsAt(visit, endpoint))))
            _visits.Add(new MemberVisit(endpoint, options, call.Environment.Time));
        var added = _visits[before..];
        await Task.WhenAll(added.Select(visit => visit.AskAsync(stopping)));
        return added;
    }

    /// <summary>
    /// The member list of the cluster that most endpoints belong to: the list with the most members that serve reads,
    /// and of those the newest. The index alone cannot decide, because a member that was forced into a cluster of its
    /// own keeps the cluster's ID, and may be ahead of the majority that it has left.
    /// </summary>
    private static IReadOnlyList<Member> MembersOf(IEnumerable<MemberReading> given)
    {
        var readings = given
            .Where(static reading => reading.Members is not null)
            .GroupBy(static reading => reading.Status?.Header.ClusterId)
            .MaxBy(static cluster => cluster.Count());
        if (readings is null)
            return [];
        var serving = readings.Where(static reading => reading.HasRead).Select(static reading => reading.Id).ToList();
        int ServingIn(MemberReading reading) => reading.Members!.Count(member => serving.Contains(member.ID));
        return readings.MaxBy(reading => (ServingIn(reading), reading.Status?.RaftAppliedIndex ?? 0))!.Members!;
    }

    /// <summary>
    /// Picks the visit (the queries of one address) in which the member itself answered most completely. If it answered
    /// in none, picks a visit to one of its advertised addresses.
    /// </summary>
    private MemberVisit? BestVisit(Member member, ulong? clusterId) =>
        _visits
            .Where(visit => IsOf(visit.Reading, member, clusterId))
            .MaxBy(static visit => (visit.Reading.Status is not null, visit.Reading.Metrics is not null))
        ?? _visits.Find(visit => IsAdvertised(visit, member));

    private bool IsAdvertised(MemberVisit visit, Member member) => UrlsOf(member).Any(url => IsAt(visit, url));

    private IEnumerable<string> UrlsOf(Member member) =>
        _addresses.Advertised(member, _members).Where(static url => MemberAddresses.TryParse(url) is not null);

    private static bool IsOf(MemberReading reading, Member member, ulong? clusterId) =>
        reading.Id == member.ID && !IsForeign(reading, clusterId);

    private static bool IsForeign(MemberReading? reading, ulong? clusterId) =>
        clusterId is not null && reading?.Status is { } status && status.Header.ClusterId != clusterId;

    private static bool IsComplete(MemberReading? reading, Member member) =>
        reading is { Status: not null, Metrics: not null } && reading.Id == member.ID;

    private static bool IsAt(MemberVisit visit, string endpoint) =>
        MemberAddresses.IsSame(visit.Reading.Name, endpoint);

    /// <summary>
    /// The expiry of the client's certificate files. For a chain, the earliest counts; for a CA file, which may hold
    /// old CAs, the latest.
    /// </summary>
    private static IEnumerable<(string File, DateTimeOffset Expires)> OwnCertificates(TlsClientOptions? tls)
    {
        if (tls?.CertificateFile is { } own && Ends(own) is { Count: > 0 } chain)
            yield return (own, chain.Min());
        if (tls?.CaFile is { } trusted && Ends(trusted) is { Count: > 0 } authorities)
            yield return (trusted, authorities.Max());
    }

    private static List<DateTimeOffset> Ends(string file)
    {
        try
        {
            return [.. PemCertificates.Parse(GivenFiles.ReadAllText(file)).Select(Certificates.EndOf)];
        }
        catch (Exception unreadable)
            when (unreadable is IOException or UnauthorizedAccessException or CryptographicException)
        {
            // Ignore an unreadable file: the client reads it too when it connects, and reports the error then.
            return [];
        }
    }
}
