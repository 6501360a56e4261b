using KvStore.Node;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

internal static class CatchUpLines
{
    /// <summary>
    /// The status line about a member that is catching up, or null. The leader's is preferred, because the member only
    /// repeats it.
    /// </summary>
    public static CatchUpLine? About(ulong member, IEnumerable<StatusResponse?> statuses) =>
        statuses
            .OfType<StatusResponse>()
            .OrderByDescending(static status => (status.RaftTerm, status.Leader == status.Header.MemberId))
            .SelectMany(static status => status.CatchingUp)
            .Select(CatchUpLine.Parse)
            .FirstOrDefault(line => line?.Member.Value == member);
}
