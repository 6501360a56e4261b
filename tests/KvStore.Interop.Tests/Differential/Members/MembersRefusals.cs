using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Interop.Tests;

/// <summary>
/// The differences by design that only clusters of several members show, numbered as in
/// docs/internals/testing/differential.md.
/// </summary>
internal static class MembersRefusals
{
    /// <summary>
    /// Since etcd 3.6, a member can be added while another is down, if the larger cluster still has a quorum.
    /// </summary>
    public const int GrowsWithAMemberDown = 32;

    /// <summary>Refusals from checks that run only after the cluster's health check has passed.</summary>
    private static readonly string[] _laterRefusals =
    [
        "FailedPrecondition: etcdserver: too many learner members in cluster",
        "FailedPrecondition: etcdserver: Peer URLs already exists",
    ];

    private const string NotForLearners = "etcdserver: rpc not supported for learner";

    /// <summary>The number of the intended difference, or null if no such difference applies.</summary>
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
