using KvStore.Node;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Finds what the statuses of a cluster say about a member that is behind.</summary>
internal static class CatchUpLines
{
    /// <summary>The leader's line is preferred, because the member only repeats it. Null if there is none.</summary>
    public static CatchUpLine? About(ulong member, IEnumerable<StatusResponse?> statuses) =>
        statuses
            .OfType<StatusResponse>()
            .OrderByDescending(static status => (status.RaftTerm, status.Leader == status.Header.MemberId))
            .SelectMany(static status => status.CatchingUp)
            .Select(CatchUpLine.Parse)
            .FirstOrDefault(line => line?.Member.Value == member);
}
