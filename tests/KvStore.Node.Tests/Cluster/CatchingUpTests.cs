using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>Tests whether a returning member is sent the missing entries or the whole store.</summary>
public sealed class CatchingUpTests
{
    /// <summary>So many that a rule in entries would not keep them, and few bytes.</summary>
    [Fact]
    public void ManySmallEntries_AreKeptForIt()
    {
        var cluster = TestCluster.Found(3, seed: 1);
        var (leader, late) = LeaveOneBehind(cluster, puts: 7_000, valueBytes: 1);
        late.Start();
        cluster.UntilConverged();
        late.CurrentRevision.Should().Be(leader.CurrentRevision);
        late.Traced.Should().NotContain(static traced => traced.Kind == TraceKind.SnapshotInstalled);
    }

    [Fact]
    public void MoreBytesThanTheLimit_AreNotKept()
    {
        var cluster = TestCluster.Found(3, seed: 2, static options => options with { CatchUpBytesMax = 100_000 });
        var (leader, late) = LeaveOneBehind(cluster, puts: 200, valueBytes: 1_000);
        late.Start();
        cluster.UntilConverged();
        late.CurrentRevision.Should().Be(leader.CurrentRevision);
        late.Traced.Should().Contain(static traced => traced.Kind == TraceKind.SnapshotInstalled);
    }

    /// <summary>A lane that has not ticked yet knows the time all the same: a snapshot that comes so early is not taken for one that stalls.</summary>
    [Fact]
    public void SnapshotBeforeTheFirstTick_IsTakenTheFirstTime()
    {
        var cluster = TestCluster.Found(3, seed: 3, static options => options with { CatchUpEntries = 5, CompactLogEvery = 5 });
        var (_, late) = LeaveOneBehind(cluster, puts: 300, valueBytes: 1);
        late.Traced.Clear();
        late.FirstTickAfter = TimeSpan.FromSeconds(1);
        late.Start();
        cluster.Until(() => late.Traced.Exists(static traced => traced.Kind == TraceKind.SnapshotInstalled), "the snapshot");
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
