using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Starts;
using KvStore.StateMachine;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Node;

/// <summary>An address of a member, and the answer from there.</summary>
/// <param name="Name">The member's name, or its URLs if the name is not known.</param>
/// <param name="Urls">Sorted.</param>
/// <param name="Report">The answer.</param>
public sealed record AskedPeer(string Name, IReadOnlyList<string> Urls, MemberReport Report)
{
    /// <summary>Why there was no answer, or null.</summary>
    public string? Error { get; init; }

    public string Address => string.Join(',', Urls);

    public Kind Kind => Report.Kind;

    public bool HasLog => Kind is not (Kind.Silent or Kind.Empty or Kind.Etcd);

    /// <summary>Unlike <see cref="HasLog"/>, this is false for a log with only its founding entries.</summary>
    public bool MayHaveData => Kind is Kind.HasData or Kind.OlderRelease;

    public static string AddressOf(Member member) => string.Join(',', MemberIdentity.Ordered(member.PeerUrls));

    public static IEnumerable<string> ErrorsOf(IEnumerable<AskedPeer> peers) =>
        peers.Where(static peer => peer.Error is not null).Select(static peer => $"{peer.Name}: {peer.Error}");

    /// <summary>True if the peer knows that the member has had a data directory, or that its ID is used up.</summary>
    public bool KnowsThatItRan(MemberId member) =>
        Report.Met.Contains(member.Value)
        || Report.Removed.Contains(member.Value)
        || Report.Members.Any(record => record.Id == member.Value && record.ClientUrls.Count > 0);
}
