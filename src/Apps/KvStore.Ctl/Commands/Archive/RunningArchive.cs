using KvStore.Archive.Stores;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Platform.Linux;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>What the members of a running cluster report of their archive.</summary>
internal sealed record RunningArchive
{
    /// <summary>False if no member that answers has an archive.</summary>
    public required bool IsWritten { get; init; }

    /// <summary>The members' URLs. Only root is told them.</summary>
    public required List<ArchiveUrl> Urls { get; init; }

    /// <summary>
    /// The history's ID. Null if no member has a leader, or if the members that have one disagree, as when a restore
    /// has missed some of them.
    /// </summary>
    public required string? History { get; init; }

    /// <summary>The highest revision that a member knows to be archived in <see cref="History"/>.</summary>
    public required long Revision { get; init; }

    /// <summary>
    /// Returns the members' report, or else why members that run give none. Both are null if no member answers. Blocks
    /// on I/O.
    /// </summary>
    public static (RunningArchive? Report, string? Refusal) Ask(Invocation call)
    {
        ExaminedCluster cluster;
        try
        {
            cluster = Examination.GlanceAsync(call).GetAwaiter().GetResult();
        }
        catch (Exception unusable) when (unusable is CtlException or ArgumentException or IOException)
        {
            // The certificates may be lost with the cluster, which must not keep anybody from reading the archive.
            return (null, null);
        }

        var readings = cluster.Members.Select(static member => member.Reading).Concat(cluster.Strays).ToList();
        var statuses = readings.Select(static reading => reading?.Status).OfType<StatusResponse>().ToList();
        if (statuses.Count > 0)
            return (Of(statuses), null);
        var refusals = readings.Select(static reading => RefusalIn(reading?.StatusFailure));
        return (null, refusals.FirstOrDefault(static refusal => refusal is not null));
    }

    public static RunningArchive Of(IEnumerable<StatusResponse> statuses)
    {
        var archiving = statuses.Where(static status => status.Archive is not null).ToList();
        var urls = archiving
            .SelectMany(static status => status.SharedSettings)
            .Where(static setting => setting.Variable == SettingsReport.ArchiveVariable)
            .Select(static setting => ArchiveUrl.TryParse(setting.Value));
        var led = archiving.FindAll(static status => status is { Leader: not 0, Archive.History.Length: > 0 });
        var histories = led.Select(static status => status.Archive.History).Distinct().ToList();
        return new RunningArchive
        {
            IsWritten = archiving.Count > 0,
            Urls = [.. urls.OfType<ArchiveUrl>()],
            History = histories is [var only] ? only : null,
            Revision = histories.Count == 1 ? led.Max(static status => status.Archive.Revision) : 0,
        };
    }

    /// <summary>Whether the members write to the archive at this URL, and the URL that agrees least with it.</summary>
    public (PlaceMatch Match, ArchiveUrl? Url) Compare(ArchiveUrl url)
    {
        var least = Urls.MaxBy(reported => MatchOf(url, reported));
        return (least is null ? PlaceMatch.Unknown : MatchOf(url, least), least);
    }

    /// <summary>Describes a failure which shows that a server runs at the endpoint. Null for other failures.</summary>
    private static string? RefusalIn(Exception? failure)
    {
        var cause = ConnectionFailure.Of(failure)?.Cause;
        var isOfLogin =
            cause == ConnectionCause.ClientCertificate
            || MemberReading.IsAboutUsers(failure)
            || failure is GrpcException { Code: StatusCode.Unauthenticated }
            || (failure as GrpcException)?.Status.Message == EtcdErrors.AuthFailed.Text;
        if (isOfLogin)
            return $"the cluster refuses the login ({MemberReading.Words(failure)})";
        return cause is ConnectionCause.ServerCertificate or ConnectionCause.Scheme
            ? $"the TLS settings do not fit the cluster ({MemberReading.Words(failure)})"
            : null;
    }

    /// <summary>
    /// kvctl's machine may reach the members' archive under another name: a share is mounted at another path, or a
    /// bucket's server has another address from outside.
    /// </summary>
    private static PlaceMatch MatchOf(ArchiveUrl own, ArchiveUrl reported)
    {
        if (own.Place == reported.Place)
            return own.Server == reported.Server ? PlaceMatch.Same : PlaceMatch.Unknown;
        if (own.LocalPath is not { } ownPath || reported.LocalPath is not { } reportedPath)
            return PlaceMatch.Other;
        if (!Directory.Exists(ownPath) || !Directory.Exists(reportedPath))
            return PlaceMatch.Unknown;
        var isLinked = FileNames.FollowLinks(ownPath) == FileNames.FollowLinks(reportedPath);
        return isLinked ? PlaceMatch.Same : PlaceMatch.Other;
    }
}

/// <summary>Whether two URLs name one archive, in order of falling agreement.</summary>
internal enum PlaceMatch
{
    Same,

    /// <summary>Only the archive's content can tell.</summary>
    Unknown,

    Other,
}
