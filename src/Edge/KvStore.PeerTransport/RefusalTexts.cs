using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>
/// The texts of refusals between members. Releases that send no <see cref="PeerRefusal"/> recognise a refusal by these
/// texts, so do not change them.
/// </summary>
public static class RefusalTexts
{
    public const string Removed = "the member has been permanently removed from the cluster";

    // Details may follow the next three texts.
    public const string OtherCluster = "cluster ID mismatch";
    public const string OtherMember = "member ID mismatch";
    public const string OtherHistory = "history mismatch";

    private const string IsNew = "has already been bootstrapped with another data directory";
    private const string IsOld = "is an older copy that lacks acknowledged entries";

    private const string Recover =
        "stop all, and run \"kvctl member recover\" for the one with the newest data (--dry-run shows what each has), or restore a backup";

    private const string Rejoin =
        $"remove the member from the cluster and add it again with an empty data directory. If the other members have no majority, {Recover}";

    private const string RejoinInLog =
        "remove the member from the cluster and add it again with an empty data directory, but keep the old one. If the other members have no majority, "
        + $"first start those that are down. Only if that fails, {Recover}";

    public static string DirectoryIsNew(MemberId member) =>
        $"member {member} {IsNew}: put that one back (is its disk mounted?), or {Rejoin}";

    public static string DirectoryIsOld(MemberId member) =>
        $"the data directory of member {member} {IsOld}: put the newest one back, or {Rejoin}";

    /// <summary>
    /// A refusal's text for the log, whose advice names first the way that loses least. The text that is sent cannot
    /// do so, because an older release compares all of it.
    /// </summary>
    internal static string ForLog(string sent) => sent.Replace(Rejoin, RejoinInLog, StringComparison.Ordinal);

    /// <summary>Finds the reason of a refusal that came without a <see cref="PeerRefusal"/>.</summary>
    internal static PeerRefusal ReadFromOlderRelease(GrpcStatus refusal)
    {
        bool BeginsWith(string text) => refusal.Message.StartsWith(text, StringComparison.Ordinal);
        bool Has(string text) => refusal.Message.Contains(text, StringComparison.Ordinal);

        return refusal.Code switch
        {
            StatusCode.PermissionDenied when refusal.Message == Removed => PeerRefusal.RemovedOrLeftBehind,
            StatusCode.FailedPrecondition when BeginsWith(OtherCluster) => PeerRefusal.OtherCluster,
            StatusCode.FailedPrecondition when BeginsWith(OtherMember) => PeerRefusal.OtherMember,
            StatusCode.FailedPrecondition when BeginsWith(OtherHistory) => PeerRefusal.OtherHistory,
            StatusCode.FailedPrecondition when Has(IsNew) || Has(IsOld) => PeerRefusal.WrongDirectory,
            _ => PeerRefusal.Other,
        };
    }
}
