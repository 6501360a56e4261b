using System.Diagnostics.CodeAnalysis;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The current members, and their addresses in the peer network. A joining member uses the addresses that it was
/// started with until its log has them. Owned by the Consensus lane.
/// </summary>
internal sealed class PeerTable
{
    /// <summary>How long a removed member stays known to the network, so that it can be told of its removal.</summary>
    private static readonly TimeSpan _removedPeerGrace = TimeSpan.FromMinutes(1);

    /// <summary>A removed member that keeps sending messages is told of its removal at most this often.</summary>
    private static readonly TimeSpan _removalNoticeInterval = TimeSpan.FromSeconds(1);

    private readonly IPeerNetwork _network;
    private readonly MemberId _self;
    private readonly SortedDictionary<MemberId, IReadOnlyList<string>> _known = [];
    private readonly SortedDictionary<MemberId, Instant> _leaving = [];
    private readonly SortedDictionary<MemberId, Instant> _told = [];
    private readonly HashSet<MemberId> _dismissed = [];
    private readonly List<MemberId> _gone = [];
    private IReadOnlyList<string> _ownUrls = [];
    private Instant _now;

    public PeerTable(IPeerNetwork network, MemberId self, IReadOnlyCollection<Member> toldAtStart, ClusterState cluster)
    {
        _network = network;
        _self = self;
        Know(toldAtStart);
        Update(cluster);
    }

    public ClusterState Cluster { get; private set; }

    public MemberTable Members => Cluster.Members;

    [MemberNotNull(nameof(Cluster))]
    public void Update(ClusterState cluster)
    {
        Cluster = cluster;
        Know(Members.Members);
        foreach (var removed in Members.Removed)
        {
            // Keep a removed member reachable for a while, to tell it of its removal, unless a current member has taken
            // its address.
            if (_known.TryGetValue(removed, out var urls) && !IsOfAMember(urls))
                _leaving.TryAdd(removed, _now + _removedPeerGrace);
            else
                // Dismiss the removed member even if this member has restarted since the removal, so that the network
                // refuses the removed member's connections and tells it why (C1).
                Dismiss(removed);
        }
    }

    public void Tick(Instant now)
    {
        _now = now;
        foreach (var (member, until) in _leaving)
        {
            if (now >= until)
                _gone.Add(member);
        }

        foreach (var member in _gone)
            Dismiss(member);
        _gone.Clear();
    }

    public void TellRemoved(MemberId member, PeerSender sender, Instant now)
    {
        if (_told.TryGetValue(member, out var last) && now < last + _removalNoticeInterval)
            return;
        _told[member] = now;
        sender.SendRemoved(member);
    }

    private void Dismiss(MemberId member)
    {
        _leaving.Remove(member);
        _told.Remove(member);
        var wasKnown = _known.Remove(member);
        var isFirstDismissal = _dismissed.Add(member);
        if (wasKnown || isFirstDismissal)
            _network.RemovePeer(member);
    }

    private void Know(IReadOnlyCollection<Member> members)
    {
        foreach (var member in members)
        {
            if (member.Id == _self)
                _ownUrls = member.PeerUrls;
        }

        foreach (var member in members)
            Know(member);
    }

    private void Know(Member member)
    {
        // Skip members with this member's own address. A joining member finds its predecessor at that address in the
        // log, and would dial itself.
        if (member.Id == _self || member.Id.IsNone || member.PeerUrls.Count == 0 || Overlap(member.PeerUrls, _ownUrls))
            return;
        if (_known.TryGetValue(member.Id, out var urls) && AreEqual(urls, member.PeerUrls))
            return;
        _known[member.Id] = member.PeerUrls;
        _network.SetPeer(member.Id, member.PeerUrls);
    }

    private bool IsOfAMember(IReadOnlyList<string> urls)
    {
        foreach (var member in Members.Members)
        {
            if (Overlap(member.PeerUrls, urls))
                return true;
        }

        return false;
    }

    private static bool Overlap(IReadOnlyList<string> left, IReadOnlyList<string> right)
    {
        foreach (var url in left)
        {
            foreach (var other in right)
            {
                if (url == other)
                    return true;
            }
        }

        return false;
    }

    private static bool AreEqual(IReadOnlyList<string> left, IReadOnlyList<string> right)
    {
        if (left.Count != right.Count)
            return false;
        for (var i = 0; i < left.Count; i++)
        {
            if (left[i] != right[i])
                return false;
        }

        return true;
    }
}
