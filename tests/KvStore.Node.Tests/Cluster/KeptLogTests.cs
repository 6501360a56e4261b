using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// A scaled-down busy cluster: an incompressible store of 400 KB, writes of 40 KB a second, and a log that usually
/// keeps 32 KB. The link to the lagging member carries 80 KB a second, so the writes during one snapshot are six times
/// the log's usual size.
/// </summary>
public sealed class KeptLogTests
{
    private const int Keys = 100;
    private const int ValueBytes = 4_000;
    private const int UsualBytes = 32_000;
    private const int SegmentBytes = 16 << 10;
    private const int LinkBytesPerSecond = 80_000;

    /// <summary>
    /// The maximum size of the log while no member lags: the bytes that it always keeps, the unflushed entries, and a
    /// partial segment file at each end.
    /// </summary>
    private const int ShortLogBytesMax = UsualBytes + (4 * SegmentBytes);

    private static readonly TimeSpan _shorterThanASnapshot = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan _longerThanASnapshot = TimeSpan.FromSeconds(20);

    private TestCluster _cluster = null!;
    private int _writes;

    [Theory]
    [InlineData("restarted", "stays", null)]
    [InlineData("restarted", "hands over", null)]
    [InlineData("restarted", "is killed", null)]
    [InlineData("restarted", "stays", 5UL)]
    [InlineData("restarted", "hands over", 5UL)]
    [InlineData("restarted", "hands over to a busy member", 5UL)]
    [InlineData("restarted", "restarts with the other", 5UL, 1_000UL)]
    [InlineData("added", "stays", null)]
    [InlineData("added", "hands over", null)]
    [InlineData("replaced", "stays", null)]
    [Trait("Tier", "e2e")]
    public void MemberBehindASlowLink_CatchesUpWithOneSnapshot(
        string how,
        string leaderThen,
        ulong? entries,
        ulong compactLogEvery = 5
    )
    {
        var (leader, other, late) = Begin(entries, compactLogEvery);
        if (how != "added")
            late.Kill();
        if (how == "restarted")
        {
            _cluster.Run(_longerThanASnapshot);
            late.Start();
        }
        else
        {
            late = Add(leader, replaces: how == "replaced" ? late.Id : MemberId.None);
        }

        _cluster.Network.SlowDown(late.Id, LinkBytesPerSecond);
        _cluster.Until(() => Count(late, TraceKind.SnapshotInstalled) > 0, "the snapshot");
        if (leaderThen == "is killed")
            leader.Kill();
        if (leaderThen == "restarts with the other")
        {
            foreach (var member in (TestMember[])[leader, other])
            {
                member.Kill();
                member.Start();
            }
        }

        if (leaderThen == "hands over")
            _cluster.AwaitOk(
                leader,
                leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(other.Id)))
            );
        if (leaderThen == "hands over to a busy member")
        {
            // Stall the candidate, so that it handles the votes and its next tick in one batch.
            var campaigns = Count(other, TraceKind.BecameCandidate);
            leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(other.Id)));
            _cluster.Until(() => Count(other, TraceKind.BecameCandidate) > campaigns, "the campaign");
            other.Process.Hang(3 * TestMember.TickInterval, "consensus");
        }

        UntilCaughtUp(late);
        Count(late, TraceKind.SnapshotReceiveStarted).Should().Be(1);
        _cluster.Until(() => !late.Status.IsLearner, "the promotion");
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("the leader hands over")]
    [InlineData("all lose power")]
    public void LongAbsence_EndsWithoutASnapshot_AndTheLogShrinksAgain(string meanwhile)
    {
        var (leader, other, late) = Begin();
        late.Kill();
        _cluster.Run(_shorterThanASnapshot - TimeSpan.FromSeconds(2));
        if (meanwhile == "the leader hands over")
            _cluster.AwaitOk(
                leader,
                leader.Call((node, id) => node.TryAsk(id, new NodeRequest.TransferLeadership(other.Id)))
            );
        foreach (var member in meanwhile == "all lose power" ? [leader, other] : Array.Empty<TestMember>())
        {
            member.LosePower();
            member.Start();
        }

        _cluster.Run(TimeSpan.FromSeconds(2));
        _cluster.Network.SlowDown(late.Id, LinkBytesPerSecond);
        late.Start();

        UntilCaughtUp(late);
        Count(late, TraceKind.SnapshotReceiveStarted).Should().Be(0);
        UntilLogsAreShort();
    }

    [Fact]
    public void MemberDownForGood_CostsNoMoreThanASnapshot_AndThenNothing()
    {
        var (leader, other, late) = Begin();
        late.Kill();

        LargestLogWithin(_longerThanASnapshot, leader, other)
            .Should()
            .BeInRange(Keys * ValueBytes, (Keys * ValueBytes * 3 / 2) + ShortLogBytesMax);
        LargestLogWithin(TimeSpan.FromSeconds(5), leader, other).Should().BeLessThan(ShortLogBytesMax);
        leader
            .Traced.Should()
            .ContainSingle(static traced => traced.Kind == TraceKind.WalGivenUp)
            .Which.Detail.Should()
            .Contain("snapshot is smaller");
        leader
            .Traced.Where(static traced => traced.Kind == TraceKind.WalPrefixRemoved)
            .Max(static traced => traced.B)
            .Should()
            .Be(4, "syncs go on meanwhile");
    }

    /// <summary>
    /// Each disk has 300 KB more than the member needs for a log of normal size, a merge of the store's files and a
    /// snapshot. The simulated store itself uses no disk space.
    /// </summary>
    [Fact]
    public void MemberDownForGood_TakesHalfOfASmallDisksSpareRoom()
    {
        const int SpareBytes = 300_000;
        var (leader, other, late) = Begin();
        leader.Disk.CapacityBytes = other.Disk.CapacityBytes =
            (2 * leader.Node!.Sizes.TotalBytes) + (3 * SegmentBytes) + UsualBytes + SpareBytes;
        late.Kill();

        LargestLogWithin(2 * _longerThanASnapshot, leader, other)
            .Should()
            .BeInRange(ShortLogBytesMax, ShortLogBytesMax + (SpareBytes / 2));
        _cluster.AwaitOk(other, other.Put("still", "serving"));
        leader
            .Traced.Should()
            .Contain(static traced => traced.Kind == TraceKind.WalGivenUp && traced.Detail!.Contains("disk space"));
    }

    [Fact]
    public void KeptLog_GivesWayToOtherUsersOfTheDisk_EvenWithoutWrites()
    {
        var (leader, other, late) = Begin();
        late.Kill();
        _cluster.Run(_shorterThanASnapshot);
        _writes = -1;
        _cluster.Run(TimeSpan.FromMinutes(1));
        other.Disk.UsedBytes.Should().BeGreaterThan(300_000);

        other.Disk.CapacityBytes = other.Disk.UsedBytes + 100_000;
        _cluster.Run(TimeSpan.FromSeconds(1.5));

        other.Disk.UsedBytes.Should().BeLessThan(ShortLogBytesMax);
        leader.Disk.UsedBytes.Should().BeGreaterThan(300_000);
    }

    [Fact]
    public void SetNumberOfEntries_IsKeptBeyondTheUsualBytes_AndNoMore()
    {
        var (leader, other, _) = Begin(entries: 200);
        _cluster.Run(2 * _longerThanASnapshot);

        LargestLogWithin(TimeSpan.FromSeconds(5), leader, other)
            .Should()
            .BeInRange(170 * ValueBytes, (200 * ValueBytes) + ShortLogBytesMax);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DamageInTheKeptLog_CostsASnapshot_AndNoMember(bool isUnreadable)
    {
        var (leader, _, late) = Begin();
        late.Kill();
        _cluster.Run(_shorterThanASnapshot);
        var name = leader.Disk.List("data/member/wal")[5];
        if (isUnreadable)
            leader.Disk.Faults = (call, path) =>
                call == DiskCall.Read && path.EndsWith(name, StringComparison.Ordinal)
                    ? DiskFault.FailIo
                    : DiskFault.None;
        else
            leader.Disk.FlipBit("data/member/wal/" + name, 1000, 0);
        late.Start();

        UntilCaughtUp(late);
        (leader.Status.IsLeader, leader.IsAlive, Count(late, TraceKind.SnapshotReceiveStarted))
            .Should()
            .Be((true, true, 1));
        leader
            .Traced.Should()
            .Contain(traced =>
                traced.Kind == TraceKind.WalGivenUp && traced.Detail!.Contains(isUnreadable ? name : "damaged")
            );
    }

    /// <summary>
    /// The test repairs a member with an empty replacement store, so the member would have to replay its whole log.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RepairedStore_IsTakenOnlyIfTheKeptLogCanBeRead(bool isDamaged)
    {
        var leader = Found(entries: 1000);
        while (_writes < Keys)
            _cluster.AwaitOk(leader, Put(leader));
        leader.Kill();
        if (isDamaged)
            leader.Disk.FlipBit("data/member/wal/" + leader.Disk.List("data/member/wal")[5], 1000, 0);
        var options = new NodeOptions { DataDirectory = "data" };
        var catalog = StoreCatalog.Open(leader.Disk, leader.Stores, options.StoreDirectory);
        var repair = new StoreFetch(new MemberId(9), RepairCause.Damage, history: 0);
        repair.TryExpect(catalog.Current, copyTime: TimeSpan.Zero);
        repair.TryBeginReceiving();
        repair.TryFinishReceiving(catalog.Begin());
        repair.Confirm();

        repair.TryInstall(leader.Disk, leader.Stores, options, out _).Should().Be(!isDamaged);
    }

    private TestMember Found(ulong? entries, ulong compactLogEvery = 5)
    {
        _cluster = TestCluster.Found(3, seed: 1, options =>
            options with
            {
                CatchUpBytes = UsualBytes,
                CatchUpEntries = entries,
                CompactLogEvery = compactLogEvery,
                FlushAfterBytes = SegmentBytes,
                LogChunkEntriesMax = 4,
                LoadedLogBytesMax = 20_000,
                SnapshotChunkBytes = 8_000,
                Wal = options.Wal with { LoadedBytesMax = 20_000 },
            }
        );
        return _cluster.Leader();
    }

    private (TestMember Leader, TestMember Other, TestMember Late) Begin(
        ulong? entries = null,
        ulong compactLogEvery = 5
    )
    {
        var leader = Found(entries, compactLogEvery);
        while (_writes < Keys)
            _cluster.AwaitOk(leader, Put(leader));
        KeepWriting();
        _cluster.Run(TimeSpan.FromSeconds(2));
        var followers = _cluster.Members.Where(member => member != leader).ToList();
        return (leader, followers[0], followers[1]);
    }

    /// <summary>
    /// Overwrites ten keys and compacts once in each second, until <see cref="_writes"/> is set to -1.
    /// </summary>
    private void KeepWriting() => _cluster.World.After(TimeSpan.FromMilliseconds(100), () =>
        {
            if (_writes < 0)
                return;
            KeepWriting();
            if (_cluster.Alive.FirstOrDefault(static member => member.Status.IsLeader) is not { } leader)
                return;
            Put(leader);
            if (_writes % 10 == 0)
                leader.Propose(
                    CommandKind.Compaction,
                    new CompactionRequest { Revision = leader.CurrentRevision.Value }.ToByteArray()
                );
        });

    private RequestId Put(TestMember member)
    {
        var value = new byte[ValueBytes];
        _cluster.World.Chance.Fill(value);
        return member.Propose(
            CommandKind.Put,
            new PutRequest
            {
                Key = ByteString.CopyFromUtf8("k" + (_writes++ % Keys)),
                Value = ByteString.CopyFrom(value),
            }.ToByteArray()
        );
    }

    private TestMember Add(TestMember leader, MemberId replaces)
    {
        var request = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = new MemberId(9),
            PeerUrls = ["http://m9:2380"],
            AutoPromote = true,
            Replaces = replaces,
        };
        _cluster.AwaitOk(leader, leader.Call((node, id) => node.TryAsk(id, request)));
        return _cluster.Join(request.Member, "m9");
    }

    private void UntilCaughtUp(TestMember late) =>
        _cluster.Until(
            () =>
                _cluster.Alive.Any(member =>
                    member.Status.IsLeader && member.Status.LastIndex <= late.Status.AppliedIndex
                ),
            "the end of the log"
        );

    private void UntilLogsAreShort() =>
        _cluster.Until(
            () => _cluster.Members.All(static member => member.Disk.UsedBytes < ShortLogBytesMax),
            "short logs"
        );

    private long LargestLogWithin(TimeSpan time, params TestMember[] members)
    {
        long largest = 0;
        for (var end = _cluster.World.Now + time; _cluster.World.Now < end; _cluster.Run(TestMember.TickInterval))
            largest = Math.Max(largest, members.Max(static member => member.Disk.UsedBytes));
        return largest;
    }

    private static int Count(TestMember member, TraceKind kind) => member.Traced.Count(traced => traced.Kind == kind);
}
