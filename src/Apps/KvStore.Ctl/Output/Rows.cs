using System.Globalization;
using KvStore.EtcdFormat;
using KvStore.Protocol.Archives;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>The columns that the simple and the table format share.</summary>
internal static class Rows
{
    public static string[] MemberHeads { get; } = ["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"];

    public static string[] HealthHeads { get; } = ["endpoint", "health", "took", "error"];

    public const string ReadReplica = "read replica";

    public static string[] HashHeads { get; } = ["endpoint", "hash", "hash_revision"];

    public static string[] StatusHeads { get; } =
    [
        "endpoint",
        "ID",
        "version",
        "storage version",
        "db size",
        "in use",
        "percentage not in use",
        "quota",
        "is leader",
        "is learner",
        "raft term",
        "raft index",
        "raft applied index",
        "errors",
        "downgrade target version",
        "downgrade enabled",
    ];

    public static string[] SnapshotHeads { get; } = ["hash", "revision", "total keys", "total size", "version"];

    public static string[] SnapshotHashHeads { get; } = ["hash", "hash revision", "compact revision"];

    public static string[] Of(SnapshotHash hash) =>
        [Number(hash.Hash), Number(hash.HashRevision.Value), Number(hash.CompactRevision)];

    public static string[] Of(SnapshotStatus status) =>
        [
            Hex(status.Hash),
            Number(status.Revision.Value),
            Number(status.TotalKeys),
            GoNumbers.Size((ulong)status.TotalBytes),
            GoText.Of(status.Version),
        ];

    public static string[] Of(Member member) =>
        [
            Hex(member.ID),
            member.Name.Length == 0 ? "unstarted" : "started",
            GoText.Of(member.Name),
            GoText.Of(string.Join(",", member.PeerURLs)),
            GoText.Of(string.Join(",", member.ClientURLs)),
            Bool(member.IsLearner),
        ];

    public static string[] Of(EndpointHealth health) =>
        [health.Endpoint, Bool(health.IsHealthy), GoNumbers.Duration(health.Took), health.Error];

    public static string[] Of(EndpointHash hash) =>
        [hash.Endpoint, Number(hash.Hash.Hash), Number(hash.Hash.HashRevision)];

    public static string[] Of(EndpointStatus endpoint)
    {
        var status = endpoint.Status;
        string[] row =
        [
            endpoint.Endpoint,
            Hex(status.Header.MemberId),
            GoText.Of(status.Version),
            GoText.Of(status.StorageVersion),
            GoNumbers.Size((ulong)status.DbSize),
            GoNumbers.Size((ulong)status.DbSizeInUse),
            // With a size of zero, etcdctl would crash in the division.
            status.DbSize == 0
                ? "0%"
                : Number(100 - (status.DbSizeInUse * 100 / status.DbSize)) + "%",
            GoNumbers.Size((ulong)status.DbSizeQuota),
            Bool(status.Leader == status.Header.MemberId),
            Bool(status.IsLearner),
            Number(status.RaftTerm),
            Number(status.RaftIndex),
            Number(status.RaftAppliedIndex),
            GoText.Of(string.Join(", ", status.Errors)),
            GoText.Of(status.DowngradeInfo?.TargetVersion ?? ""),
            Bool(status.DowngradeInfo?.Enabled ?? false),
        ];
        row = endpoint.Release is { } release ? [.. row, release] : row;
        row = status.Archive is { } archive ? [.. row, Of(archive)] : row;
        row = status.CatchingUp.Count > 0 ? [.. row, CatchingUp(status)] : row;
        row = status.Placement is { Zone: [_, ..] zone } ? [.. row, "zone " + GoText.Of(zone)] : row;
        row = status.Placement is { } placement ? [.. row, "leader priority " + Number(placement.LeaderPriority)] : row;
        return status.IsReadReplica ? [.. row, ReadReplica] : row;
    }

    /// <summary>
    /// The status's lines about lagging members, without commas, which separate the simple format's columns.
    /// </summary>
    public static string CatchingUp(StatusResponse status) =>
        GoText.Of(string.Join(". ", status.CatchingUp)).Replace(',', ';');

    /// <summary>The archive's state, without commas, which separate the simple format's columns.</summary>
    public static string Of(ArchiveStatus archive) => SentenceOf(archive).Replace(',', ';');

    public static string SentenceOf(ArchiveStatus archive) =>
        $"archive lag {GoNumbers.Duration(TimeSpan.FromMilliseconds(archive.LagMs))}{(archive.IsWriter ? " (writer)" : "")}"
        + (archive.Gaps == 0 ? "" : $"; gaps: {Number(archive.Gaps)}")
        + (archive.Problem.Length == 0 ? "" : "; " + GoText.Of(archive.Problem))
        + (
            (archive.Problem.Length == 0 && archive.LagMs < 30_000) || archive.QueueBytes == 0
                ? ""
                : $"; room on disk for {GoNumbers.Duration(TimeSpan.FromSeconds(archive.QueueSecondsLeft))} more"
        );

    public static string Hex(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);

    public static string Bool(bool value) => value ? "true" : "false";

    public static string Number<T>(T value)
        where T : IFormattable => value.ToString(null, CultureInfo.InvariantCulture);
}
