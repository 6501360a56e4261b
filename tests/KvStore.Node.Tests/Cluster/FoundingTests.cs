using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.Wal;

namespace KvStore.Node.Tests;

public sealed class FoundingTests
{
    /// <summary>
    /// C10, D7: a founding member crashes at each disk call of its first start in turn, and loses power. It must always
    /// come back as one of three members, never as a single-member cluster.
    /// </summary>
    [Theory]
    [InlineData(PowerLoss.LoseAll)]
    [InlineData(PowerLoss.KeepSome)]
    [InlineData(PowerLoss.KeepPrefix)]
    public void CrashAtAnyCallOfTheFirstStart_LeavesAFounder(PowerLoss loss)
    {
        for (var nth = 1; nth <= 40; nth++)
        {
            var cluster = TestCluster.Founded(3, (ulong)nth, domain: "." + new string('x', 600));
            // The first log entry adds the member with the lowest ID. If only that entry survived a crash, this member
            // would consider itself a cluster of one.
            var unlucky = cluster.Members.MinBy(member => member.Id)!;
            unlucky.Disk.FaultOnce(nth, nth % 2 == 0 ? DiskFault.CrashBefore : DiskFault.CrashAfter);
            unlucky.Start();
            cluster.Run(TimeSpan.FromSeconds(4));
            unlucky.LosePower(loss);
            unlucky.Start();
            unlucky.IsAlive.Should().BeTrue($"call {nth}: {unlucky.EndedBecause}");
            // The member must not lead without its peers, whatever the crash left on disk.
            cluster.Run(TimeSpan.FromSeconds(5));
            unlucky.Status.IsLeader.Should().BeFalse($"call {nth}: a cluster of one");
            foreach (var other in cluster.Members.Where(member => member != unlucky))
                other.Start();
            var leader = cluster.Leader();
            cluster.AwaitOk(leader, leader.Put("a", "1"));
            cluster.UntilConverged();
            Assert.All(cluster.Members, member => member.Get("a").Should().Be("1"));
            Assert.All(cluster.Members, member => member.Status.Members.Should().HaveCount(3));
        }
    }

    /// <summary>
    /// The log has the entries that add the initial members, but no hard state, so no peer has heard of these entries.
    /// The member must bootstrap again or wait, and never lead alone.
    /// </summary>
    [Theory]
    [InlineData(1, true)]
    [InlineData(2, true)]
    [InlineData(3, true)]
    [InlineData(2, false)]
    public void Founder_WithATornBootstrap_NeverLeadsAlone(int entries, bool knowsItsPlan)
    {
        var cluster = TestCluster.Founded(3, seed: (ulong)entries);
        var founder = cluster.Members.MinBy(member => member.Id)!;
        WriteEntriesWithoutHardState(founder, entries);
        var plan = founder.Plan;
        founder.Plan = knowsItsPlan ? plan : BootstrapPlan.Restart;
        founder.Start();
        cluster.Run(TimeSpan.FromSeconds(5));
        founder.IsAlive.Should().BeTrue(founder.EndedBecause);
        founder.Status.IsLeader.Should().BeFalse();
        foreach (var other in cluster.Members.Where(member => member != founder))
            other.Start();
        cluster.Leader();
        cluster.Run(TimeSpan.FromSeconds(5));
        (founder.Status.IsLeader && !knowsItsPlan).Should().BeFalse();
        // Without its bootstrap flags, the member knows no peer's address, so it cannot converge.
        if (knowsItsPlan)
        {
            cluster.UntilConverged();
            founder.Status.Members.Should().HaveCount(3);
        }
    }

    private static void WriteEntriesWithoutHardState(TestMember founder, int count)
    {
        const string Directory = "data/member/wal";
        founder.Disk.CreateDirectory(Directory);
        var options = new WalOptions
        {
            Identity = new WalIdentity(founder.Plan.Cluster, founder.Id),
            SegmentBytes = 16 << 10,
        };
        using var log = WriteAheadLog.Open(founder.Disk, Directory, options, NoTrace.Instance, out _);
        var entries = founder
            .Plan.Members.Take(count)
            .Select(
                (member, i) =>
                    new LogEntry(
                        new Term(1),
                        new LogIndex((ulong)i + 1),
                        LogEntryKind.Membership,
                        MembershipCodec.EncodeFounder(member)
                    )
            );
        log.Append(null, [.. entries]);
        log.Sync();
        foreach (var directory in new[] { "data/member", "data", "/" })
            founder.Disk.SyncDirectory(directory);
    }

    [Fact]
    public void SecondProcess_IsRefused()
    {
        var cluster = TestCluster.Found(1, seed: 1);
        var member = cluster.Leader();
        member.StartBeside();
        member.EndedBecause.Should().Contain("Locked");
    }
}
