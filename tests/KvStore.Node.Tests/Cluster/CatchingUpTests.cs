using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>Tests whether a returning member is sent the missing entries or the whole store.</summary>
public sealed class CatchingUpTests
{
    /// <summary>
    /// The entries that the lagging member misses are small, but so many that a limit on their count would drop them
    /// from the log.
    /// </summary>
    [Fact]
    public void ManySmallEntries_AreKeptForALaggingMember()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var (leader, late) = LeaveOneBehind(cluster, puts: 7_000, valueBytes: 1);
        late.Start();
        cluster.UntilConverged();
        late.CurrentRevision.Should().Be(leader.CurrentRevision);
        late.Traced.Should().NotContain(static traced => traced.Kind == TraceKind.SnapshotInstalled);
    }

    /// <summary>The lagging member loses power while it catches up, so some appends are lost, too.</summary>
    [Theory]
    [InlineData(1, 4096)]
    [InlineData(7, 4096)]
    [InlineData(300, 1 << 20)]
    public void EntriesThatLeftTheMemory_ComeFromDisk(int chunkEntries, long segmentBytes)
    {
        var cluster = TestCluster.Found(3, seed: 4, options =>
            options with
            {
                LogChunkEntriesMax = chunkEntries,
                Wal = options.Wal with { SegmentBytes = segmentBytes },
            }
        );
        var (leader, late) = LeaveOneBehind(cluster, puts: 700, valueBytes: 2_000);
        late.Start();
        cluster.Until(() => late.CurrentRevision.Value > 100, "the first entries");
        late.LosePower();
        cluster.AwaitOk(leader, leader.Put("last", "value"));
        late.Start();
        cluster.UntilConverged();
        (late.CurrentRevision, late.Get("last")).Should().Be((leader.CurrentRevision, "value"));
        late.Traced.Should().NotContain(static traced => traced.Kind == TraceKind.SnapshotInstalled);
    }

    /// <summary>The size limit of a peer message is set so that one log entry fits, but two entries do not.</summary>
    [Fact]
    public void LargeEntriesFromDisk_ComeInFramesThatTheMemberTakes()
    {
        var cluster = TestCluster.Found(3, seed: 4);
        cluster.Network.FrameBytesMax = static _ => (1 << 20) + PeerCodec.AroundOneEntryBytesMax;
        var (leader, late) = LeaveOneBehind(cluster, puts: 1, valueBytes: 700_000);
        for (var i = 0; i < 3; i++)
            cluster.AwaitOk(leader, leader.Put("large", new string('v', 700_000)));
        late.Start();
        cluster.UntilConverged();
        late.CurrentRevision.Should().Be(leader.CurrentRevision);
    }

    [Fact]
    public void LogBeyondTheMemory_IsAppliedFromDiskAtTheStart()
    {
        var cluster = TestCluster.Found(3, seed: 5, static options =>
            options with
            {
                Wal = options.Wal with { LoadedBytesMax = 10_000 },
            }
        );
        var (leader, _) = LeaveOneBehind(cluster, puts: 300, valueBytes: 1_000);
        var revision = leader.CurrentRevision;
        // Restart twice. The second restart proves that the first one kept the log entries that the store had not
        // flushed yet.
        for (var start = 0; start < 2; start++)
        {
            leader.LosePower();
            leader.Start();
            leader
                .CurrentRevision.Value.Should()
                .BeGreaterThan(100, "these entries were applied before the lanes began");
        }

        cluster.UntilConverged();
        leader.CurrentRevision.Should().Be(revision);
    }

    [Fact]
    public void LogBeyondTheMemory_IsNotAppliedToAStoreOfAnotherHistory()
    {
        var cluster = TestCluster.Found(3, seed: 5, static options =>
            options with
            {
                Wal = options.Wal with { LoadedBytesMax = 10_000 },
            }
        );
        var (leader, _) = LeaveOneBehind(cluster, puts: 300, valueBytes: 1_000);
        leader.LosePower();
        using (
            var store = leader.Stores.Open(StoreCatalog.Open(leader.Disk, leader.Stores, "data/member/snap").Current)
        )
        {
            var batch = new StoreBatch();
            MetaRecords.PutConsistent(batch, new LogIndex(50), new Term(1));
            store.Write(batch);
            store.Flush();
        }

        for (var start = 0; start < 2; start++)
        {
            leader.Start();
            leader
                .EndedBecause.Should()
                .Match("*the store in * ends at entry 50 of term 1, but in the log in * that entry has term 2*");
        }
    }

    [Fact]
    public void FollowerWithLessMemory_TakesAllThatItsLeaderAccepts()
    {
        var cluster = TestCluster.Found(2, seed: 6);
        var leader = cluster.Leader();
        var small = cluster.Members.First(member => member != leader);
        small.BeforeStart = static (platform, options) =>
            (platform, options with { UncommittedBytesMax = 1_000, BacklogBytesMax = 1_000 });
        small.Kill();
        var puts = Enumerable.Range(0, 8).Select(key => leader.Put("k" + key, new string('v', 600_000))).ToList();
        cluster.Run(TestMember.TickInterval);
        // Force a new term, in which the leader commits nothing until the follower has all the puts.
        leader.Kill();
        leader.Start();
        small.Start();
        cluster.Until(() => small.Get("k7") is not null, "the last entry");
        small.CurrentRevision.Value.Should().Be(1 + puts.Count);
    }

    /// <summary>
    /// A member must know the time before its first timer tick. Otherwise a snapshot transfer that begins before that
    /// tick would look stalled.
    /// </summary>
    [Fact]
    public void SnapshotBeforeTheFirstTick_IsTakenTheFirstTime()
    {
        var cluster = TestCluster.Found(3, seed: 3, static options =>
            options with
            {
                CatchUpEntries = 5,
                CompactLogEvery = 5,
            }
        );
        var (_, late) = LeaveOneBehind(cluster, puts: 300, valueBytes: 1);
        late.Traced.Clear();
        late.FirstTickAfter = TimeSpan.FromSeconds(1);
        late.Start();
        cluster.Until(
            () => late.Traced.Exists(static traced => traced.Kind == TraceKind.SnapshotInstalled),
            "the snapshot"
        );
        cluster.UntilConverged();
        late.Traced.Should().ContainSingle(static traced => traced.Kind == TraceKind.SnapshotReceiveStarted);
    }

    private static (TestMember Leader, TestMember Late) LeaveOneBehind(TestCluster cluster, int puts, int valueBytes)
    {
        var leader = cluster.Leader();
        cluster.UntilConverged();
        var late = cluster.Members.First(member => member != leader);
        late.Kill();
        var value = new string('v', valueBytes);
        for (var i = 1; i <= puts; i++)
        {
            var put = leader.Put("k" + (i % 20), value);
            if (i % 100 == 0 || i == puts)
                cluster.AwaitOk(leader, put);
        }

        return (leader, late);
    }
}
