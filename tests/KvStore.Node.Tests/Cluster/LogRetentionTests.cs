using KvStore.Primitives;

namespace KvStore.Node.Tests;

public sealed class LogRetentionTests
{
    /// <summary>
    /// Entries that the store has flushed must be deleted from the log, even if the member is never idle (the converse
    /// of N-1). Here more entries arrive during one flush than the log keeps for lagging followers, as on a busy member
    /// with large values.
    /// </summary>
    [Fact]
    public void Log_UnderSteadyLoad_IsCutOnDisk()
    {
        var cluster = TestCluster.Found(1, seed: 7, options =>
            options with
            {
                CatchUpEntries = 4,
                CompactLogEvery = 2,
                FlushInterval = TimeSpan.FromMilliseconds(200),
            }
        );
        var member = cluster.Leader();
        for (var i = 0; i < 1000; i++)
        {
            for (var j = 0; j < 5; j++)
                member.Put("k" + j, i.ToString());
            cluster.Run(TimeSpan.FromMilliseconds(10));
        }

        member.Traced.Should().Contain(traced => traced.Kind == TraceKind.WalPrefixRemoved);
        member.LosePower();
        member.Start();
        cluster.Leader();
        cluster.AwaitOk(member, member.Read());
        member.Get("k4").Should().Be("999");
    }

    /// <summary>
    /// The test observes only truncations of the log on disk, because only these emit a trace event. Each implies that
    /// the log in memory was truncated too.
    /// </summary>
    [Theory]
    [InlineData(1, null, true)]
    [InlineData(1, 1_000UL, false)]
    [InlineData(2, null, false)]
    public void Log_WithinItsBytes_IsCutOnlyOnALoneMemberWithoutASetNumber(int members, ulong? entries, bool isCut)
    {
        var cluster = TestCluster.Found(members, seed: 9, options =>
            options with
            {
                CatchUpEntries = entries,
                LoneCatchUpEntries = 4,
                CompactLogEvery = 2,
                FlushInterval = TimeSpan.FromMilliseconds(200),
            }
        );
        var leader = cluster.Leader();
        for (var i = 0; i < 100; i++)
            cluster.AwaitOk(leader, leader.Put("k", new string('v', 1_000)));
        cluster.Run(TimeSpan.FromSeconds(2));
        leader.Traced.Exists(traced => traced.Kind == TraceKind.WalPrefixRemoved).Should().Be(isCut);
    }

    /// <summary>
    /// A restart loads the unflushed entries into memory, so even a few large entries must trigger a flush.
    /// </summary>
    [Fact]
    public void Store_AtTheByteThreshold_IsFlushed()
    {
        var cluster = TestCluster.Found(1, seed: 8, options =>
            options with
            {
                FlushAfterBytes = 10_000,
                FlushInterval = TimeSpan.FromDays(1),
            }
        );
        var member = cluster.Leader();
        cluster.AwaitOk(member, member.Put("small", "value"));
        cluster.Run(TimeSpan.FromSeconds(1));
        Assert.DoesNotContain(member.Traced, IsFlush);
        for (var i = 0; i < 10; i++)
            cluster.AwaitOk(member, member.Put("large", new string('v', 1_000)));
        cluster.Until(() => member.Traced.Exists(IsFlush), "a flush");
        cluster.Run(TimeSpan.FromSeconds(1));
        Assert.Single(member.Traced, IsFlush);
    }

    private static bool IsFlush(TraceEvent traced) => traced.Kind == TraceKind.StoreFlushed;
}
