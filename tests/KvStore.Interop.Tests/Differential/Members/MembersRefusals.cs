using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Interop.Tests;

/// <summary>
/// Recognizes intended differences between the errors of etcd and KvStore that only occur in clusters of several
/// members. The numbers are those of docs/internals/testing/differential.md.
/// </summary>
internal static class MembersRefusals
{
    /// <summary>
    /// Since etcd 3.6, a member can be added while another is down, if the larger cluster still has a quorum.
    /// </summary>
    public const int GrowsWithAMemberDown = 32;

    /// <summary>
    /// The errors that MemberAdd can return only after it has passed the check for an unhealthy cluster.
    /// </summary>
    private static readonly string[] _laterRefusals =
    [
        "FailedPrecondition: etcdserver: too many learner members in cluster",
        "FailedPrecondition: etcdserver: Peer URLs already exists",
    ];

    private const string NotForLearners = "etcdserver: rpc not supported for learner";

    /// <summary>
    /// Returns the number of the intended difference (see differential.md) that explains why the errors of etcd
    /// (expected) and KvStore (actual) differ, or null if none does.
    /// </summary>
    public static int? Explanation(IMessage request, string expected, string actual, bool isAVoterDown)
    {
        if (expected == "Unavailable: " + NotForLearners && actual == "FailedPrecondition: " + NotForLearners)
            return 31;
        if (
            request is MemberAddRequest
            && isAVoterDown
            && expected == "Unavailable: etcdserver: unhealthy cluster"
            && (actual.Length == 0 || _laterRefusals.Contains(actual))
        )
            return GrowsWithAMemberDown;
        return RefusalComparison.Explanation(request, expected, actual);
    }
}
