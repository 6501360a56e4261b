using KvStore.Primitives;
using KvStore.StateMachine;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// How to start a member that has no log yet. A member with a log takes its identity from the log and ignores the plan,
/// just as etcd then ignores its --initial-* flags.
/// </summary>
public sealed record BootstrapPlan
{
    /// <summary>
    /// Starts a new cluster together with the other listed members. Their records are the first entries of every
    /// member's log.
    /// </summary>
    public static BootstrapPlan Found(ClusterId cluster, MemberId self, IReadOnlyCollection<Member> founders) =>
        new()
        {
            Cluster = cluster,
            Self = self,
            Members = founders,
            IsFounder = true,
        };

    /// <summary>
    /// Starts a new cluster. The IDs depend only on the peer URLs, the roles and the token, so all founding members
    /// compute the same ones. The token tells apart clusters with the same URLs. Only a restore may name some of the
    /// members as <paramref name="readReplicas"/>.
    /// </summary>
    public static BootstrapPlan Found(
        IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> initialCluster,
        string token,
        string selfName,
        IReadOnlySet<string>? readReplicas = null
    )
    {
        var founders = new List<Member>(initialCluster.Count);
        var replicaIds = new HashSet<MemberId>();
        foreach (var (name, urls) in initialCluster)
        {
            // The role is part of a replica's ID, and so of the cluster's ID. Members that were restored with different
            // roles therefore refuse each other, instead of counting different majorities.
            var isReplica = readReplicas?.Contains(name) == true;
            var id = MemberIdentity.OfFounder(urls, isReplica ? token + " read replica" : token);
            founders.Add(
                new Member
                {
                    Id = id,
                    Name = name,
                    PeerUrls = urls,
                }
            );
            if (isReplica)
                replicaIds.Add(id);
        }

        founders.Sort(static (left, right) => left.Id.CompareTo(right.Id));
        var self = founders.Find(founder => founder.Name == selfName);
        Check.That(self is not null, "the initial cluster contains this member");
        var cluster = MemberIdentity.OfCluster(founders.ConvertAll(founder => founder.Id));
        return Found(cluster, self.Id, founders) with { ReadReplicas = replicaIds };
    }

    /// <summary>
    /// Joins a running cluster that has already added this member. The members come from that cluster.
    /// </summary>
    public static BootstrapPlan Join(ClusterId cluster, MemberId self, IReadOnlyCollection<Member> members) =>
        new()
        {
            Cluster = cluster,
            Self = self,
            Members = members,
            IsFounder = false,
        };

    /// <summary>
    /// The plan for a member that already has data. On an empty directory, the start fails for lack of a log.
    /// </summary>
    public static BootstrapPlan Restart { get; } =
        new()
        {
            Cluster = default,
            Self = MemberId.None,
            Members = [],
            IsFounder = false,
        };

    private BootstrapPlan() { }

    public required ClusterId Cluster { get; init; }

    public required MemberId Self { get; init; }

    public required IReadOnlyCollection<Member> Members { get; init; }

    public required bool IsFounder { get; init; }

    /// <summary>
    /// The former members of a restored cluster that keeps its ID. They stop when they hear that they were removed.
    /// </summary>
    public IReadOnlyCollection<MemberId> Removed { get; init; } = [];

    /// <summary>The members of a restored cluster that begin as read replicas. All other members vote.</summary>
    public IReadOnlySet<MemberId> ReadReplicas { get; init; } = new HashSet<MemberId>();

    /// <summary>
    /// A restored member begins in this term or a higher one (see <see cref="RestoreClock"/>). The members of a cluster
    /// may differ in this term, because their entries keep the founding term.
    /// </summary>
    public Term TermMin { get; init; }

    public bool IsRestart => Self.IsNone;
}

/// <summary>
/// Writes the start of a new cluster's log: one committed entry for each founding member, identical on all of them. So
/// a member that joins later learns the founders from the log, as it does all other members.
/// </summary>
public static class FoundingLog
{
    /// <summary>The term before any election. Every elected leader has a higher one.</summary>
    public static readonly Term Term = new(1);

    internal static WalRecovery Write(WriteAheadLog log, WalRecovery blank, IReadOnlyCollection<Member> founders)
    {
        var entries = new List<LogEntry>(founders.Count);
        foreach (var founder in founders)
        {
            var index = new LogIndex((ulong)entries.Count + 1);
            entries.Add(new LogEntry(Term, index, LogEntryKind.Membership, MembershipCodec.EncodeFounder(founder)));
        }

        var state = new HardState(Term, MemberId.None, new LogIndex((ulong)entries.Count));
        log.Append(state, entries);
        log.Sync();
        return blank with { HardState = state, Entries = entries };
    }
}
