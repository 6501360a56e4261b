using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>The texts of refusals between members, for the logs of both.</summary>
public static class RefusalTexts
{
    public const string Removed = "the member has been permanently removed from the cluster";

    // Details may follow the next three texts.
    public const string OtherCluster = "cluster ID mismatch";
    public const string OtherMember = "member ID mismatch";
    public const string OtherHistory = "history mismatch";

    private const string Rejoin =
        "remove the member from the cluster and add it again with an empty data directory, but keep the old one. If the other members have no majority, "
        + "first start those that are down. Only if that fails, "
        + "stop all, and run \"kvctl member recover\" for the one with the newest data (--dry-run shows what each has), or restore a backup";

    public static string DirectoryIsNew(MemberId member) =>
        $"member {member} has already been bootstrapped with another data directory: put that one back (is its disk mounted?), or {Rejoin}";

    public static string DirectoryIsOld(MemberId member) =>
        $"the data directory of member {member} is an older copy that lacks acknowledged entries: put the newest one back, or {Rejoin}";
}
