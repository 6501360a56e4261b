using System.Globalization;
using System.Linq;
using KvStore.StateMachine;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Node;

/// <summary>Why a starting member waits, and the way out. The log and the health checks show these texts.</summary>
public static class WaitReasons
{
    public const string Asking = "it is asking the other members";

    public const string Listening = "it listens for members with data before it founds a cluster";

    public const string NoLeader =
        "a majority has its data, but no leader answers; if that lasts, check the network and the other members' logs";

    // The next four texts end the text of NoMajority.
    public const string DataWasSeen =
        ". To give up the data that members had and found a new cluster, stop all, and then start them empty with --allow-founding";

    public const string FoundingIsNotAllowed =
        ". If this is the first installation, start all members with --allow-founding";

    public const string FoundingNeedsAll =
        ". If this is the first installation, the cluster is founded as soon as all members answer";

    public const string FoundersDisagree =
        ". If this is the first installation, give each member its own --name, and all the same --initial-cluster and --initial-cluster-token";

    private const string AddAndPromote = "\"kvctl member add NAME --peer-urls URLS --learner --auto-promote\"";
    private const string RemoveAndAdd = "\"kvctl member remove\", and then " + AddAndPromote;

    public static string NoMajority(string self, IReadOnlyList<AskedPeer> others, string aboutFounding)
    {
        var empty = others.Where(static peer => peer.Kind == Kind.Empty).Select(static peer => peer.Name);
        var silent = others.Where(static peer => peer.Kind == Kind.Silent).ToList();
        var missing = silent.Count == 0 ? "" : $"; no answer: {Names(silent)}";
        return $"no majority of the members answers with data (empty: {Join(empty.Append(self))}{missing}); "
            + "check the mounts and the network, and bring back members that are down. "
            + "If the data of a majority is lost, stop all members, "
            + "and run \"kvctl member recover\" for the one with the newest data, or restore a backup"
            + aboutFounding;
    }

    public static string SilentPeers(IEnumerable<string> names) =>
        $"no member objects now, but these may have data, so start them: {Join(names)}";

    public static string NewerLog(string member) =>
        $"{member} has entries that a majority still lacks. {FenceReasons.ContinueWith(member)}";

    public static string SeveralClusters(IEnumerable<AskedPeer> peers) =>
        $"the members {Names(peers)} do not all belong to one cluster; stop those whose data you do not want";

    public static string NotAMember(StartFacts facts) =>
        $"the cluster has no member with the peer URLs {string.Join(',', facts.PeerUrls)}; add it with {AddAndPromote}";

    public static string OtherName(Member owner) =>
        $"its peer URLs belong to the member {owner.Name}; correct --name or the URLs";

    public static string OldMemberAnswers(Member old) =>
        $"its old member {old.Id} answered the leader a moment ago; if that lasts, another process runs with that member's data, so stop one of the two";

    public static string VotersAreDown(IEnumerable<Member> voters) =>
        $"its old member is replaced only while all other voters are healthy, and these are not: {Join(voters.Select(NameOf))}; "
        + $"bring them back, or replace this member with {RemoveAndAdd}";

    public static string OtherChange(Member learner) =>
        $"\"kvctl member replace\" is under way with the learner {learner.Id}; let it finish, or remove that learner";

    public static string GracePeriod(Member old, TimeSpan period) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"its old member {old.Id} will be removed when it has been silent for {period.TotalSeconds:0.###} s (--replace-after); if only the mount is wrong, stop this member now"
        );

    public static string Refused(string error) =>
        $"the leader has not replaced its old member: {error}; if that lasts, use {RemoveAndAdd}";

    public static string NameOf(Member member) => member.IsStarted ? member.Name : member.Id.ToString();

    private static string Names(IEnumerable<AskedPeer> peers) => Join(peers.Select(static peer => peer.Name));

    private static string Join(IEnumerable<string> names) => string.Join(", ", names.Order(StringComparer.Ordinal));
}
