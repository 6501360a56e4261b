using KvStore.Primitives;
using KvStore.Protocol.Snapshots;

namespace KvStore.StateMachine;

/// <summary>
/// A member of the cluster, according to the log. Immutable. A member without a name has never started.
/// </summary>
public sealed record Member
{
    private readonly string[] _peerUrls = [];

    public required MemberId Id { get; init; }

    public string Name { get; init; } = "";

    /// <summary>Sorted, as in every response.</summary>
    public IReadOnlyList<string> PeerUrls
    {
        get => _peerUrls;
        init
        {
            _peerUrls = [.. value];
            Array.Sort(_peerUrls, StringComparer.Ordinal);
        }
    }

    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    public bool IsLearner { get; init; }

    /// <summary>True for a learner that serves all client calls and is not meant to be promoted.</summary>
    public bool IsReadReplica { get; init; }

    public MemberStage Stage { get; init; }

    /// <summary>True for a learner that the leader promotes by itself when it has started and caught up.</summary>
    public bool AutoPromote { get; init; }

    /// <summary>The voter that this member replaces when it is promoted, or has replaced. Usually none.</summary>
    public MemberId Replaces { get; init; }

    public bool IsStarted => Name.Length > 0;

    public static Member Of(MemberRecord record) =>
        new()
        {
            Id = new MemberId(record.Id),
            Name = record.Name,
            PeerUrls = [.. record.PeerUrls],
            ClientUrls = [.. record.ClientUrls],
            IsLearner = record.IsLearner,
            IsReadReplica = record.IsReadReplica,
            Stage = (MemberStage)record.Stage,
            AutoPromote = record.AutoPromote,
            Replaces = new MemberId(record.Replaces),
        };

    public MemberRecord ToRecord() =>
        new()
        {
            Id = Id.Value,
            Name = Name,
            PeerUrls = { PeerUrls },
            ClientUrls = { ClientUrls },
            IsLearner = IsLearner,
            IsReadReplica = IsReadReplica,
            Stage = (MemberRecord.Types.Stage)Stage,
            AutoPromote = AutoPromote,
            Replaces = Replaces.Value,
        };

    /// <summary>The member in the form that clients see.</summary>
    public Protocol.Etcd.Member ToMessage() =>
        new()
        {
            ID = Id.Value,
            Name = Name,
            PeerURLs = { PeerUrls },
            ClientURLs = { ClientUrls },
            IsLearner = IsLearner,
            IsReadReplica = IsReadReplica,
        };
}

/// <summary>The stage of a member in a joint membership. The numbers are stored.</summary>
public enum MemberStage
{
    /// <summary>
    /// A voter in both sets, or a learner. Outside of a joint membership, all members have this stage.
    /// </summary>
    Settled = 0,

    /// <summary>A voter in the incoming set only: the current change added or promoted it.</summary>
    Joining = 1,

    /// <summary>
    /// A voter in the outgoing set only: it votes until the end of the joint membership and is then removed.
    /// </summary>
    Leaving = 2,
}
