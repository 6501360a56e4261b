using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Node.Tests;

/// <summary>
/// C4: with --force-new-cluster, a member whose peers are lost continues alone, with all acknowledged writes.
/// </summary>
public sealed class ForcedClusterTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void OthersAreLost_ForcedMember_LeadsAloneWithWhatWasAcknowledged(ulong seed)
    {
        var isForced = false;
        var cluster = TestCluster.Found(3, seed, options => options with { ForcesNewCluster = isForced });
        var survivor = cluster.Leader();
        for (var i = 0; i < 50; i++)
            cluster.AwaitOk(survivor, survivor.Put("key" + i, "value" + i));
        var others = cluster.Members.Where(member => member != survivor).ToList();
        foreach (var other in others)
            other.LosePower();
        // This put reaches no other member and is never answered, so it may or may not survive.
        var unknown = survivor.Put("unknown", "x");
        cluster.Run(TimeSpan.FromSeconds(1));
        survivor.Answers.TryGet(unknown, out _).Should().BeFalse();
        survivor.LosePower();

        isForced = true;
        survivor.Plan = BootstrapPlan.Restart;
        survivor.Start();
        cluster.Until(() => survivor.Status.IsLeader, "the survivor leads");
        cluster.AwaitOk(survivor, survivor.Put("after", "x"));
        survivor.Status.Members.Select(member => member.Id).Should().Equal(survivor.Id);
        survivor.Status.RemovedMembers.Order().Should().Equal(others.Select(other => other.Id).Order());
        AssertData(survivor);

        // Further restarts, with and without --force-new-cluster, change nothing.
        foreach (var forced in new[] { true, false })
        {
            isForced = forced;
            survivor.LosePower();
            survivor.Start();
            cluster.Until(() => survivor.Status.IsLeader && survivor.Get("after") == "x", "the survivor leads");
            AssertData(survivor);
        }

        // C1: a member that was thought lost does not disturb the cluster when it returns.
        var term = survivor.Status.Term;
        others[0].Start();
        cluster.Run(TimeSpan.FromSeconds(20));
        survivor.Status.IsLeader.Should().BeTrue();
        survivor.Status.Term.Should().Be(term);
    }

    /// <summary>
    /// The log of the only surviving member has an uncommitted entry that removes this member. --force-new-cluster must
    /// not apply that entry, and members that join later must reach the same state.
    /// </summary>
    [Theory]
    [InlineData(3)]
    [InlineData(2)]
    public void UncommittedRemovalOfTheSurvivor_IsNotCarriedOut(int members)
    {
        var isForced = false;
        var cluster = TestCluster.Found(members, seed: 50, options =>
            options with
            {
                ForcesNewCluster = isForced,
                StrictReconfigCheck = false,
            }
        );
        var survivor = cluster.Leader();
        for (var i = 0; i < 50; i++)
            cluster.AwaitOk(survivor, survivor.Put("key" + i, "value" + i));
        foreach (var other in cluster.Members.Where(member => member != survivor))
            other.LosePower();
        var removal = survivor.Call(
            (node, id) =>
                node.TryAsk(id, new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = survivor.Id })
        );
        cluster.Run(TimeSpan.FromSeconds(1));
        survivor.Answers.TryGet(removal, out _).Should().BeFalse();
        survivor.LosePower();

        isForced = true;
        survivor.Plan = BootstrapPlan.Restart;
        survivor.Start();
        cluster.Until(() => survivor.IsAlive && survivor.Status.IsLeader, "the survivor leads");
        survivor.Status.Members.Select(member => member.Id).Should().Equal(survivor.Id);
        AssertData(survivor);
        isForced = false;
        survivor.LosePower();
        survivor.Start();
        cluster.Until(() => survivor.Status.IsLeader, "the survivor leads");
        AssertData(survivor);
    }

    /// <summary>
    /// With --force-new-cluster still set, a single member changes its peer URLs and loses power right afterwards.
    /// </summary>
    [Fact]
    public void MembershipChangeOfAMemberThatVotesAlone_IsCarriedOut()
    {
        var cluster = TestCluster.Found(1, seed: 51, options => options with { ForcesNewCluster = true });
        var member = cluster.Leader();
        cluster.AwaitOk(
            member,
            member.Call(
                (node, id) =>
                    node.TryAsk(
                        id,
                        new MembershipRequest
                        {
                            Kind = MembershipRequestKind.Update,
                            Member = member.Id,
                            PeerUrls = ["http://elsewhere:2380"],
                        }
                    )
            )
        );
        member.Plan = BootstrapPlan.Restart;
        member.LosePower();
        member.Start();
        cluster.Until(() => member.IsAlive && member.Status.IsLeader, "the member leads");
        member.Status.Members.Should().ContainSingle().Which.PeerUrls.Should().Equal("http://elsewhere:2380");
    }

    /// <summary>
    /// C15: --force-new-cluster must clear a CORRUPT alarm that names no member. The alarm would keep the surviving
    /// member from sending snapshots to new members.
    /// </summary>
    [Fact]
    public void AlarmCorrupt_ThatNamesNoMember_IsCleared()
    {
        var isForced = false;
        var cluster = TestCluster.Found(3, seed: 52, options => options with { ForcesNewCluster = isForced });
        var survivor = cluster.Leader();
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Corrupt };
        cluster.AwaitOk(survivor, survivor.Propose(StateMachine.CommandKind.Alarm, alarm.ToByteArray()));
        survivor.Plan = BootstrapPlan.Restart;
        foreach (var forced in new[] { true, false })
        {
            foreach (var member in cluster.Members.Where(member => member.IsAlive))
                member.LosePower();
            isForced = forced;
            survivor.Start();
            cluster.Until(() => survivor.Status.IsLeader, "the survivor leads");
            cluster.AwaitOk(survivor, survivor.Put("after", "x"));
        }
    }

    /// <summary>
    /// --force-new-cluster gives the cluster a new history ID, a random number that tells it from the old cluster. Here
    /// the first forced start crashes before it has stored that ID.
    /// </summary>
    [Fact]
    public void HistoryId_IsNewAfterARetry_AndStaysWhileTheFlagIsLeftSet()
    {
        var isForced = false;
        var prng = new Prng(1);
        var cluster = TestCluster.Found(3, seed: 53, options => options with { ForcesNewCluster = isForced });
        var survivor = cluster.Leader();
        var old = new IdentityRecord(null, survivor.Node!.Opened, prng).ToStore();
        old.History = 7;
        foreach (var member in cluster.Members)
            member.LosePower();
        isForced = true;
        survivor.Plan = BootstrapPlan.Restart;
        survivor.Start();

        survivor.LosePower();
        survivor.Start();
        var retried = new IdentityRecord(old, survivor.Node.Opened, prng);
        retried.History.Should().NotBe(old.History).And.NotBe(0);
        cluster.Until(() => survivor.Status.IsLeader, "the survivor leads");

        survivor.LosePower();
        survivor.Start();
        new IdentityRecord(retried.ToStore(), survivor.Node.Opened, prng).History.Should().Be(retried.History);
    }

    /// <summary>
    /// A start with --force-new-cluster crashes at each disk call in turn. Another forced start must always give the
    /// same result.
    /// </summary>
    [Fact]
    public void ForcedStart_CrashAtAnyCall_SucceedsOnRetry()
    {
        var isOver = false;
        for (var nth = 1; !isOver; nth++)
        {
            var isForced = false;
            var cluster = TestCluster.Found(3, seed: 40, options => options with { ForcesNewCluster = isForced });
            var survivor = cluster.Leader();
            for (var i = 0; i < 50; i++)
                cluster.AwaitOk(survivor, survivor.Put("key" + i, "value" + i));
            foreach (var member in cluster.Members)
                member.LosePower();
            isForced = true;
            survivor.Plan = BootstrapPlan.Restart;
            survivor.Disk.FaultOnce(nth, KvStore.Simulation.DiskFault.CrashBefore);
            survivor.Start();
            isOver = survivor.IsAlive;
            survivor.Disk.Faults = static (_, _) => KvStore.Simulation.DiskFault.None;
            if (!isOver)
            {
                survivor.LosePower(KvStore.Simulation.PowerLoss.KeepSome);
                survivor.Start();
            }

            cluster.Until(() => survivor.IsAlive && survivor.Status.IsLeader, $"a leader after a crash at call {nth}");
            AssertData(survivor);
            survivor.Status.Members.Should().ContainSingle();
        }
    }

    /// <summary>
    /// A deposed leader returns with a long uncommitted tail in its log, receives a snapshot whose index is before the
    /// tail's end, and crashes at the nth disk call. After --force-new-cluster, the member must have either its old
    /// store with the tail, or the snapshot without the tail.
    /// </summary>
    [Fact]
    public void LogThatDoesNotBelongToTheStore_IsNotAppliedToIt()
    {
        var foreign = 0;
        for (var nth = 1; nth <= 40; nth++)
        {
            var isForced = false;
            var cluster = TestCluster.Found(3, seed: 60, options =>
                options with
                {
                    ForcesNewCluster = isForced,
                    CatchUpEntries = 5,
                    CompactLogEvery = 5,
                    FlushAfterEntries = 10,
                }
            );
            var late = cluster.Leader();
            cluster.AwaitOk(late, late.Put("k", "before"));
            cluster.Isolate(late);
            for (var i = 0; i < 100; i++)
                late.Put("k", "unknown");
            cluster.Run(TimeSpan.FromMilliseconds(100));
            late.LosePower();
            var others = cluster.Members.Where(member => member != late).ToList();
            var leader = cluster.Leader();
            for (var i = 0; i < 40; i++)
                cluster.AwaitOk(leader, leader.Put("k", "after"));
            cluster.Network.Heal();
            late.Disk.FaultOnce(
                nth,
                nth % 2 == 0 ? KvStore.Simulation.DiskFault.CrashBefore : KvStore.Simulation.DiskFault.CrashAfter
            );
            late.Start();
            cluster.Run(TimeSpan.FromSeconds(3));
            foreach (var member in cluster.Members)
                member.LosePower();
            isForced = true;
            late.Plan = BootstrapPlan.Restart;
            late.Start();
            cluster.Until(() => late.IsAlive && late.Status.IsLeader, $"a leader after a crash at call {nth}");
            late.Get("k").Should().BeOneOf("unknown", "after");
            foreign += late.Get("k") == "after" ? 1 : 0;
        }

        foreign.Should().BeInRange(1, 39);
    }

    private static void AssertData(TestMember member)
    {
        for (var i = 0; i < 50; i++)
            member.Get("key" + i).Should().Be("value" + i);
    }
}
