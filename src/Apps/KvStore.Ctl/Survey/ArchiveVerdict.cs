using KvStore.Protocol.Archives;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>What the members say about the archive. `status` and the console share it, so that they agree.</summary>
internal static class ArchiveVerdict
{
    /// <summary>As in the alert ArchiveBehind.</summary>
    public const int LagSecondsMax = 30;

    /// <summary>The member that writes the archive knows its lag best. Null if no member has an archive.</summary>
    public static ArchiveStatus? StatusOf(IEnumerable<StatusResponse> statuses) =>
        statuses
            .Select(static status => status.Archive)
            .OfType<ArchiveStatus>()
            .MinBy(static archive => (!archive.IsWriter, archive.LagMs));

    public static bool HasProblem(ArchiveStatus? archive) =>
        archive is { Problem.Length: > 0 } or { LagMs: > LagSecondsMax * 1000 };
}
