using System.Linq;
using KvStore.Primitives;
using KvStore.Protocol.Starts;

namespace KvStore.Node;

/// <summary>
/// What a process without data remembers between its surveys of the peers, for <see cref="StartRules"/>. Any thread may
/// call <see cref="Report"/> and <see cref="MayBeOwnCluster"/>; the other methods take one caller at a time.
/// </summary>
public sealed class EmptyMember(StartFacts flags, DirectoryFence directory)
{
    /// <summary>How long a joining member tries to reach its cluster. Its supervisor then starts it again.</summary>
    private static readonly TimeSpan _joinTimeout = TimeSpan.FromSeconds(10);

    private volatile StartFacts _facts = flags;
    private Instant? _firstSurveyAt;
    private Instant? _oldMemberSilentSince;

    public StartFacts Facts => _facts;

    /// <summary>The peer URLs of the stored fence's objectors, which the flags may not list.</summary>
    public IEnumerable<IReadOnlyList<string>> Objectors()
    {
        if (_facts.Founding is not { } founding || directory.StoredWithoutLog is not { } fence)
            return [];
        return FenceLifting.Concerns(fence, founding)
            ? fence.Objectors.Select(static address => address.Split(','))
            : [];
    }

    /// <summary>What the process answers while it waits.</summary>
    public MemberReport Report() =>
        new()
        {
            Kind = MemberReport.Types.Kind.Empty,
            Cluster = _facts.Founding?.Cluster.Value ?? 0,
            Member = _facts.Founding?.Self.Value ?? 0,
            AllowsFounding = _facts.AllowsFounding,
            HasSeenData = _facts.HasSeenData,
        };

    /// <summary>
    /// Whether the survey also asks the other members of that cluster. Members of an unrelated cluster must not become
    /// objectors of a founder's fence, or the fence would outlast its cause. With auto, any cluster may be the one to
    /// join, because a restore changes the cluster ID.
    /// </summary>
    public bool MayBeOwnCluster(ulong cluster) =>
        _facts.State == InitialState.Auto
        || (_facts.State == InitialState.New && cluster == _facts.Founding?.Cluster.Value);

    public void BeginSurvey(Instant now)
    {
        _firstSurveyAt ??= now;
        var isOverdue = _facts.State == InitialState.Existing && now - _firstSurveyAt >= _joinTimeout;
        _facts = _facts with { IsOverdue = isOverdue };
    }

    /// <summary>Takes the survey's answers. See <see cref="StartFacts.IsQuiet"/> for the second argument.</summary>
    public void EndSurvey(IReadOnlyList<AskedPeer> peers, bool isQuiet, Instant now) =>
        _facts = _facts with
        {
            Peers = peers,
            HasSeenData = _facts.HasSeenData || peers.Any(static peer => peer.MayHaveData),
            IsQuiet = isQuiet,
            OldMemberSilentFor = now - (_oldMemberSilentSince ?? now),
        };

    /// <summary>Decides by the last survey. The decision's fence is on disk when this returns.</summary>
    public StartDecision Decide(Instant now)
    {
        var decision = directory.Decide(_facts);
        if (decision is StartDecision.Wait wait)
            _oldMemberSilentSince = wait.IsOldMemberSilent ? _oldMemberSilentSince ?? now : null;
        return decision;
    }
}
