using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A fake member for testing <see cref="Handshakes"/>, which decides what peers to admit. It has only the facts that
/// a start reads from disk, and a status that the test sets.
/// </summary>
internal sealed class KnowingMember
{
    private readonly Prng _prng;

    private KnowingMember(Introduction? stored, OpenedData opened, NodeStatus status, Prng prng)
    {
        _prng = prng;
        Known = new Handshakes(new IdentityRecord(stored, opened, prng));
        Status = status;
    }

    public Handshakes Known { get; }

    public NodeStatus Status { get; set; }

    public MemberId Id => Status.Self;

    public static KnowingMember[] Found(int count, Prng prng) => Begin(count, prng, self => new OpenedData
        {
            Self = self,
            IsNew = true,
            HasFounded = true,
            LogEnd = new LogIndex((ulong)count),
            BeginsAlone = count == 1,
        });

    public static KnowingMember[] Restore(int count, long revision, Prng prng) =>
        Begin(count, prng, self => new OpenedData
        {
            Self = self,
            LogEnd = new LogIndex((ulong)count),
            RestoredAt = new Revision(revision),
            RestoredMembers = [.. Ids(count)],
        });

    /// <summary>Creates members whose data is from a release that had no identity file.</summary>
    public static KnowingMember[] Upgrade(int count, Prng prng) => Begin(count, prng, self => new OpenedData
        {
            Self = self,
            LogEnd = new LogIndex(50),
            HasHadLeader = true,
        });

    /// <summary>
    /// Creates members on directories taken over from etcd. The first <paramref name="started"/> of them had run under
    /// etcd.
    /// </summary>
    public static KnowingMember[] Convert(int count, int started, Prng prng) =>
        Begin(count, prng, self => new OpenedData
        {
            Self = self,
            LogEnd = new LogIndex(50),
            HasHadLeader = true,
            MembersOfEtcd = [.. Ids(started)],
        });

    /// <summary>Creates a joining member, and adds it to the member lists of the given members.</summary>
    public static KnowingMember Join(ulong id, Prng prng, params KnowingMember[] listing)
    {
        var self = new MemberId(id);
        foreach (var member in listing)
            member.Status = member.Status with { Members = [.. member.Status.Members, new Member { Id = self }] };
        return new KnowingMember(
            null,
            new OpenedData { Self = self, IsNew = true },
            new NodeStatus { Cluster = default, Self = self },
            prng
        );
    }

    /// <summary>
    /// Makes the members one running cluster by giving them the same history ID. Checks that they all admit each other.
    /// </summary>
    public static void Run(ulong history, params KnowingMember[] members)
    {
        foreach (var member in members)
            member.Status = member.Status with { History = history };
        foreach (var member in members)
        {
            foreach (var other in members.Where(other => other != member))
                member.Meet(other).Should().Be(PeerVerdict.Admitted);
        }
    }

    public void Apply(ulong index) => Status = Status with { AppliedIndex = new LogIndex(index) };

    public void Remove(params KnowingMember[] others) =>
        Status = Status with
        {
            Members = [.. Status.Members.Where(member => others.All(other => other.Id != member.Id))],
            RemovedMembers = [.. others.Select(other => other.Id)],
        };

    /// <summary>
    /// Returns this member after a restart, before it has applied any entry. <paramref name="logEnd"/> simulates an
    /// older copy of its data directory, whose log ends at that index.
    /// </summary>
    public KnowingMember Restart(ulong? logEnd = null, bool isForced = false)
    {
        var opened = new OpenedData
        {
            Self = Id,
            LogEnd = new LogIndex(logEnd ?? Status.AppliedIndex.Value),
            HasHadLeader = true,
            WasForced = isForced,
        };
        return new KnowingMember(
            Known.Record.ToStore(),
            opened,
            Status with
            {
                AppliedIndex = LogIndex.Zero,
                History = 0,
            },
            _prng
        );
    }

    /// <summary>This member after `member recover` or --force-new-cluster: alone, with the others removed.</summary>
    public KnowingMember GoOnAlone(bool isForced)
    {
        MemberId[] others = [.. Status.Members.Select(static member => member.Id).Where(id => id != Id)];
        var opened = new OpenedData
        {
            Self = Id,
            LogEnd = new LogIndex(1),
            BeginsAlone = true,
        };
        var status = Status with { Members = [new Member { Id = Id }], RemovedMembers = others, History = 0 };
        return new KnowingMember(
            isForced ? Known.Record.ToStore() : null,
            isForced
                ? opened with
                {
                    WasForced = true,
                    RemovedIfForced = (uint)others.Length,
                }
                : opened with
                {
                    RestoredAt = new Revision(1000),
                    RestoredMembers = [Id],
                },
            status,
            _prng
        );
    }

    /// <summary>Returns whether this member admits the other member's connection, or why it does not.</summary>
    public PeerVerdict Meet(KnowingMember other) => Known.Meet(other.Id, other.Known.Introduce(other.Status), Status);

    public bool MayProposeAsLeader() => Known.MayProposeHistory(Status with { Role = NodeRole.Leader });

    private static IEnumerable<MemberId> Ids(int count) =>
        Enumerable.Range(1, count).Select(static id => new MemberId((ulong)id));

    private static KnowingMember[] Begin(int count, Prng prng, Func<MemberId, OpenedData> open) =>
        [
            .. Ids(count)
                .Select(self => new KnowingMember(
                    null,
                    open(self),
                    new NodeStatus
                    {
                        Cluster = default,
                        Self = self,
                        AppliedIndex = open(self).LogEnd,
                        Members = [.. Ids(count).Select(id => new Member { Id = id })],
                    },
                    prng
                )),
        ];
}
