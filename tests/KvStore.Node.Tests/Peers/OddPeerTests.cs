using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Snapshots;
using KvStore.Raft;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// No message from a peer may crash a member or keep it from restarting. The tests play the two other members of a
/// cluster. Any unhandled exception in the member fails the simulation.
/// </summary>
public sealed class OddPeerTests
{
    private static readonly TimeSpan _moment = TimeSpan.FromMilliseconds(5);

    public static TheoryData<ulong> Seeds => [.. Enumerable.Range(1, 25).Select(static seed => (ulong)seed)];

    /// <summary>The leader follows the protocol, but its entries have random content.</summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void OddEntriesOfALeader_AreAppliedOrPassedOver(ulong seed)
    {
        var (cluster, member, leader) = Alone(seed);
        var odd = new OddMessages(new Prng(seed));
        var prng = new Prng(seed + 1000);
        var last = member.Status.AppliedIndex;
        var lastTerm = member.Status.Term;
        var term = member.Status.Term.Next;
        for (var i = 0; i < 150 && !member.Status.IsRemoved; i++)
        {
            var data = prng.Chance(1, 3) ? odd.MakeBytes<MembershipCommand>() : odd.MakeBytes<Command>();
            var isChange = prng.Chance(1, 3);
            // Skip unknown commands: they stop the member by design, because it cannot apply them as its peers do.
            if (
                !isChange
                && CommandFields.TryRead(data, out var command)
                && command.Kind != CommandKind.None
                && !command.IsKnown
            )
                continue;
            var entry = new LogEntry(term, last.Next, isChange ? LogEntryKind.Membership : LogEntryKind.Command, data);
            Tell(
                member,
                leader,
                new RaftMessage
                {
                    Kind = RaftMessageKind.Append,
                    From = leader.Id,
                    To = member.Id,
                    Term = term,
                    Index = last,
                    LogTerm = lastTerm,
                    Commit = last.Next,
                    Entries = new[] { entry },
                }
            );
            last = last.Next;
            lastTerm = term;
            cluster.Until(() => member.Status.AppliedIndex == last || member.Status.IsRemoved, "the entry applied");
            if (prng.Chance(1, 30))
                Restart(cluster, member);
        }

        Restart(cluster, member);
        last.Value.Should().BeGreaterThan(10);
    }

    /// <summary>Sends frames of every kind, with plausible and absurd values, both intact and damaged.</summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void OddFrames_AreAnsweredOrRefused(ulong seed)
    {
        var (cluster, member, other) = Alone(seed);
        var prng = new Prng(seed);
        var odd = new OddMessages(prng);
        var third = cluster.Members.Single(one => one != member && one != other);
        for (var i = 0; i < 400; i++)
        {
            var from = prng.Chance(1, 2) ? other : third;
            var codec = new PeerCodec(member.Status.Cluster, from.Id);
            var frame = prng.Below(10) switch
            {
                < 7 => codec.Encode(OddMessage(prng, odd, member, from.Id)),
                < 9 => codec.Encode(member.Id, OddPart(prng, odd, cluster)),
                _ => odd.Damage(codec.Encode(OddMessage(prng, odd, member, from.Id)).ToArray()),
            };
            member.Process.Run(() => member.Node!.TryReceive(from.Id, (PeerChannel)prng.Below(3), frame));
            if (prng.Chance(1, 5))
                cluster.Run(prng.Chance(1, 10) ? TimeSpan.FromSeconds(2) : _moment);
            if (member.Status.Quarantine is not null || member.Status.IsRemoved)
                break;
        }

        cluster.Run(TimeSpan.FromSeconds(1));
        Restart(cluster, member);
    }

    /// <summary>
    /// The snapshot has missing, changed or extra records. If the member adopts it, the member must be able to restart.
    /// </summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void OddSnapshot_IsRefusedOrRead(ulong seed)
    {
        var (cluster, member, leader) = Alone(seed, leftBehind: true);
        var prng = new Prng(seed);
        var records = OddRecords(leader, prng, isOdd: seed % 5 != 0, out var snapshot);
        var term = new Term(snapshot.Term.Value + 1);
        var sum = Crc32C.Of(records);
        Tell(member, leader, new SnapshotPart.Manifest(seed, snapshot, term));
        Tell(member, leader, new SnapshotPart.Chunk(seed, 0, IsLast: true, sum, records));
        cluster.Run(TimeSpan.FromSeconds(1));
        var isAdopted = member.Traced.Exists(static traced => traced.Kind == TraceKind.SnapshotInstalled);
        (isAdopted || seed % 5 != 0).Should().BeTrue("a sound snapshot is adopted");
        Restart(cluster, member);
        using var view = member.Node!.OpenView();
        for (var cursor = view.Seek([0], [0], Revision.Zero); cursor.MoveNext(); )
            view.CopyKeyValue(cursor.Version, new ByteWriter());
    }

    /// <summary>The receiver writes the records straight into tables, which must be sorted.</summary>
    [Theory]
    [InlineData(true, "")]
    [InlineData(false, "the checksum of the records does not match, or they are malformed")]
    public void Snapshot_IsTaken_OnlyIfItsKeysAscend(bool ascends, string refusal)
    {
        var (cluster, member, leader) = Alone(seed: 5, leftBehind: true);
        var sorted = OddRecords(leader, new Prng(5), isOdd: false, out var snapshot);
        ReadOnlySpan<byte> later = sorted;
        SnapshotContents.TryTake(ref later, out _, out _).Should().BeTrue();
        byte[] records = ascends ? sorted : [.. later, .. sorted.AsSpan(0, sorted.Length - later.Length)];

        Tell(member, leader, new SnapshotPart.Manifest(1, snapshot, new Term(snapshot.Term.Value + 1)));
        Tell(member, leader, new SnapshotPart.Chunk(1, 0, IsLast: true, Crc32C.Of(records), records));
        cluster.Run(TimeSpan.FromSeconds(1));

        member
            .Traced.Should()
            .ContainSingle(static traced => traced.Kind == TraceKind.SnapshotReceiveFinished)
            .Which.Detail.Should()
            .Be(refusal);
    }

    /// <summary>Returns a cluster of three in which only one member runs. The test plays the other members.</summary>
    private static (TestCluster Cluster, TestMember Member, TestMember Other) Alone(ulong seed, bool leftBehind = false)
    {
        var cluster = TestCluster.Found(3, seed, static options =>
            options with
            {
                FlushAfterEntries = 5,
                CatchUpEntries = 5,
                CompactLogEvery = 5,
            }
        );
        var leader = cluster.Leader();
        var member = cluster.Members.First(one => one != leader);
        cluster.UntilConverged();
        if (leftBehind)
            member.Kill();
        cluster.AwaitOk(leader, leader.Propose(CommandKind.LeaseGrant, [0x08, 60, 0x10, 7]));
        for (var i = 0; i < 10; i++)
            cluster.AwaitOk(leader, leader.Put("k" + i, "value " + i, lease: i % 3 == 0 ? 7 : 0));
        cluster.AwaitOk(
            leader,
            leader.Propose(
                CommandKind.RoleAdd,
                Google.Protobuf.MessageExtensions.ToByteArray(new Protocol.Etcd.AuthRoleAddRequest { Name = "r" })
            )
        );
        cluster.Run(TimeSpan.FromSeconds(1));
        foreach (var other in cluster.Members)
        {
            if (other != member)
                other.Kill();
        }

        if (leftBehind)
            member.Start();
        cluster.Run(_moment);
        return (cluster, member, leader);
    }

    private static void Restart(TestCluster cluster, TestMember member)
    {
        member.Kill();
        member.Start();
        cluster.Run(_moment);
        member.IsAlive.Should().BeTrue(member.EndedBecause);
    }

    private static void Tell(TestMember member, TestMember from, in RaftMessage message)
    {
        var frame = new PeerCodec(member.Status.Cluster, from.Id).Encode(message);
        member.Process.Run(() => member.Node!.TryReceive(from.Id, PeerChannel.Log, frame).Should().BeTrue());
    }

    private static void Tell(TestMember member, TestMember from, SnapshotPart part)
    {
        var frame = new PeerCodec(member.Status.Cluster, from.Id).Encode(member.Id, part);
        member.Process.Run(() => member.Node!.TryReceive(from.Id, PeerChannel.Snapshot, frame).Should().BeTrue());
    }

    private static RaftMessage OddMessage(Prng prng, OddMessages odd, TestMember member, MemberId from)
    {
        var kind = (RaftMessageKind)prng.Below((int)RaftMessageKind.Commit + 2);
        var hasTerm =
            kind
            is not (
                RaftMessageKind.Propose
                or RaftMessageKind.ReadIndex
                or RaftMessageKind.ReadIndexResponse
                or RaftMessageKind.TransferLeadership
            );
        var term = Near(prng, member.Status.Term.Value);
        var index = Near(prng, member.Status.CommitIndex.Value);
        var logTerm = index == 0 ? 0 : Math.Min(term, prng.Chance(2, 3) ? 2 : Near(prng, 2));
        var entries = kind is RaftMessageKind.Append or RaftMessageKind.Propose ? new LogEntry[prng.Below(4)] : [];
        for (var i = 0; i < entries.Length; i++)
        {
            entries[i] = new LogEntry(
                new Term(term),
                new LogIndex(index + 1 + (ulong)i),
                (LogEntryKind)prng.Below(3),
                prng.Chance(1, 2) ? odd.MakeBytes<MembershipCommand>() : Known(odd.MakeBytes<Command>())
            );
        }

        return new RaftMessage
        {
            Kind = kind,
            From = from,
            To = member.Id,
            Term = new Term(hasTerm ? term : 0),
            Index = new LogIndex(index),
            LogTerm = new Term(logTerm),
            Commit = new LogIndex(Near(prng, member.Status.CommitIndex.Value)),
            CommitTerm = new Term(prng.Below(3UL)),
            Entries = entries,
            Reject = prng.Chance(1, 2),
            Force = prng.Chance(1, 5),
            HintIndex = new LogIndex(Near(prng, index)),
            Token = new ReadToken(Near(prng, term), Near(prng, 3)),
            Target = prng.Chance(1, 2) ? from : member.Id,
        };
    }

    private static byte[] Known(byte[] command) =>
        CommandFields.TryRead(command, out var fields) && fields.IsKnown ? command : [0xFF];

    private static SnapshotPart OddPart(Prng prng, OddMessages odd, TestCluster cluster)
    {
        var id = Near(prng, 3);
        var records = new byte[prng.Below(40)];
        foreach (ref var one in records.AsSpan())
            one = (byte)prng.Below(9);
        return prng.Below(5) switch
        {
            0 => new SnapshotPart.Manifest(
                id,
                new SnapshotMetadata(
                    new LogIndex(Near(prng, 60) | 1),
                    new Term(1),
                    Membership.OfVoters(cluster.Members.Take(1 + prng.Below(3)).Select(static one => one.Id))
                ),
                new Term(1 + Near(prng, 3) % 9)
            ),
            1 => new SnapshotPart.Received(id, Near(prng, 2)),
            2 => new SnapshotPart.Complete(id),
            3 => new SnapshotPart.Refused(id),
            _ => new SnapshotPart.Chunk(
                id,
                Near(prng, 1) % 2,
                prng.Chance(1, 3),
                Crc32C.Of(records),
                prng.Chance(3, 4) ? records : odd.Damage(records)
            ),
        };
    }

    private static byte[] OddRecords(TestMember of, Prng prng, bool isOdd, out SnapshotMetadata snapshot)
    {
        using var store = of.Stores.Open(StoreCatalog.Find(of.Disk, of.Stores, "data/member/snap")!);
        snapshot = SnapshotContents.ReadMetadata(store);
        var odd = new OddMessages(prng);
        var records = new ByteWriter();
        using var scan = store.Scan([], []);
        while (scan.MoveNext())
        {
            if (isOdd && prng.Chance(1, 30))
                continue;
            var isChanged = isOdd && prng.Chance(1, 30);
            SnapshotContents.Append(
                records,
                isChanged && prng.Chance(1, 2) ? odd.Damage(scan.Key.ToArray()) : scan.Key,
                isChanged ? odd.Damage(scan.Value.ToArray()) : scan.Value
            );
        }

        return records.ToArray();
    }

    private static ulong Near(Prng prng, ulong value) =>
        prng.Below(30) switch
        {
            0 => 0,
            1 => ulong.MaxValue,
            2 => 1UL << 62,
            < 8 => value + 1,
            < 12 => value == 0 ? 0 : value - 1,
            _ => value,
        };
}
