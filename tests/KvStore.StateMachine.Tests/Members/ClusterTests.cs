using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Snapshots;
using Kind = KvStore.Protocol.Snapshots.MembershipStep.Types.Kind;

namespace KvStore.StateMachine.Tests;

public sealed class ClusterTests : IDisposable
{
    private readonly Machine _machine = new();

    public ClusterTests()
    {
        var batch = new StoreBatch();
        MemberTable.Found(
            batch,
            new ClusterId(99),
            [
                new Member
                {
                    Id = new MemberId(1),
                    Name = "m1",
                    PeerUrls = ["http://b", "http://a"],
                },
            ],
            removed: []
        );
        _machine.Store.Write(batch);
        _machine.Restart();
    }

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void Add_AnswersTheMemberAndAllOfThem_WithRevisionZero()
    {
        var reply = _machine.Change(Step(Kind.AddVoter, 5, "http://e"));
        reply.Revision.Value.Should().Be(0);
        var response = MemberAddResponse.Parser.ParseFrom(reply.Body.Span);
        response.Member.ID.Should().Be(5UL);
        response.Members.Select(member => member.ID).Should().Equal(1UL, 5UL);
        response.Members[0].PeerURLs.Should().Equal("http://a", "http://b");
    }

    [Fact]
    public void Changes_AreRefusedAsEtcd()
    {
        // C2, C5, C6: invalid additions, promotions and updates of members fail with etcd's errors.
        _machine.Change(1, Step(Kind.AddLearner, 2, "http://c")).Error.Should().BeNull();
        _machine.Change(Step(Kind.AddVoter, 2, "http://x")).Error.Should().Be(EtcdErrors.MemberExists);
        _machine.Change(Step(Kind.AddVoter, 3, "http://c")).Error.Should().Be(EtcdErrors.PeerUrlExists);
        // Adding the same URLs twice within a second can yield the same ID. The error then names the URL, not the ID.
        _machine.Change(Step(Kind.AddVoter, 2, "http://c")).Error.Should().Be(EtcdErrors.PeerUrlExists);
        _machine.Change(1, Step(Kind.AddLearner, 3, "http://d")).Error.Should().Be(EtcdErrors.TooManyLearners);
        _machine.Change(Step(Kind.Promote, 3)).Error.Should().Be(EtcdErrors.MemberNotFound);
        _machine.Change(Step(Kind.Promote, 1)).Error.Should().Be(EtcdErrors.MemberNotLearner);
        _machine.Change(Step(Kind.Update, 3, "http://z")).Error.Should().Be(EtcdErrors.MemberNotFound);
        _machine.Change(Step(Kind.Update, 2, "http://a")).Error.Should().Be(EtcdErrors.PeerUrlExists);
        _machine.Change(Step(Kind.Update, 2, "http://c", "http://cc")).Error.Should().BeNull();
        Get(2).IsLearner.Should().BeTrue("an update does not promote");
        Get(2).PeerUrls.Should().Equal("http://c", "http://cc");
        _machine.Change(Step(Kind.Remove, 1)).Error.Should().Be(EtcdErrors.MemberNotEnoughStarted);
        _machine.Change(Step(Kind.Promote, 2)).Error.Should().BeNull();
        Get(2).IsLearner.Should().BeFalse();
        _machine.Change(Step(Kind.Remove, 1)).Error.Should().BeNull();
        _machine.Change(Step(Kind.Remove, 1)).Error.Should().Be(EtcdErrors.MemberNotFound);
    }

    [Fact]
    public void RemovedId_IsRememberedAcrossRestarts()
    {
        // C1: a removed member's ID can never be added again.
        _machine.Change(Step(Kind.AddVoter, 2, "http://c"));
        _machine.Change(Step(Kind.Remove, 2));
        _machine.Restart();
        _machine.Applier.Cluster.Members.IsRemoved(new MemberId(2)).Should().BeTrue();
        _machine.Change(Step(Kind.AddVoter, 2, "http://c")).Error.Should().Be(EtcdErrors.MemberNotFound);
        // C2: the removed member's URL may be added again with a new ID.
        _machine.Change(Step(Kind.AddVoter, 3, "http://c")).Error.Should().BeNull();
    }

    [Fact]
    public void SeveralSteps_AllOrNone()
    {
        var error = _machine.Change(Step(Kind.AddVoter, 2, "http://c"), Step(Kind.AddVoter, 3, "http://c")).Error;
        error.Should().Be(EtcdErrors.PeerUrlExists);
        _machine.Applier.Cluster.Members.Members.Should().ContainSingle();
    }

    [Fact]
    public void Everything_SurvivesARestart()
    {
        // C3: the member list is stored together with the entry that changed it.
        _machine.Apply(
            CommandKind.MemberAttributes,
            new MemberAttributes
            {
                MemberId = 1,
                Name = "new",
                ClientUrls = { "http://x" },
            }
        );
        _machine.Apply(CommandKind.MemberAttributes, new MemberAttributes { MemberId = 8, Name = "nobody" });
        _machine.Apply(CommandKind.ClusterVersion, new ClusterVersion { Version = "3.7.0" });
        _machine.Apply(CommandKind.Downgrade, new Downgrade { Enabled = true, TargetVersion = "3.6.0" });
        _machine.Restart();
        var cluster = _machine.Applier.Cluster;
        (cluster.Id.Value, cluster.Version, cluster.DowngradeTarget).Should().Be((99UL, "3.7.0", "3.6.0"));
        (Get(1).Name, Get(1).ClientUrls.Should().ContainSingle().Which).Should().Be(("new", "http://x"));
        cluster.Members.Members.Should().ContainSingle();
        _machine.Apply(CommandKind.Downgrade, new Downgrade());
        _machine.Restart();
        _machine.Applier.Cluster.DowngradeTarget.Should().Be("");
    }

    [Fact]
    public void EmptyMembershipEntry_ChangesNothing()
    {
        var reply = _machine.Apply(
            new LogEntry(new Term(1), _machine.Applier.State.Index.Next, LogEntryKind.Membership, default)
        );
        (reply.Error, reply.Request.IsNone).Should().Be((null, true));
    }

    /// <summary>
    /// C3: the member table stores a joint configuration, so a member that restarts during the change still has both
    /// sets of voters.
    /// </summary>
    [Fact]
    public void JointChange_KeepsBothSetsOfVoters_UntilItIsLeft()
    {
        _machine.Change(1, Learner(2, replaces: 1, "http://c"));
        _machine.Change(Replacement(2, 1)).Error.Should().BeNull();
        _machine.Restart();
        _machine.Applier.Cluster.Members.IsJoint.Should().BeTrue();
        (Get(1).Stage, Get(1).IsLearner).Should().Be((MemberStage.Leaving, false));
        (Get(2).Stage, Get(2).IsLearner, Get(2).Replaces.Value).Should().Be((MemberStage.Joining, false, 1UL));
        _machine.Applier.Cluster.Members.IsRemoved(new MemberId(1)).Should().BeFalse();
        _machine.Change(Step(Kind.AddVoter, 3, "http://d")).Error.Should().Be(EtcdErrors.Unhealthy);

        _machine.Apply(new LogEntry(new Term(1), _machine.Applier.State.Index.Next, LogEntryKind.Membership, default));
        _machine.Restart();
        Get(2).Stage.Should().Be(MemberStage.Settled);
        _machine.Applier.Cluster.Members.Members.Should().ContainSingle().Which.Id.Value.Should().Be(2UL);
        _machine.Applier.Cluster.Members.IsRemoved(new MemberId(1)).Should().BeTrue();
    }

    [Fact]
    public void JointChange_ThatCannotBeMade_ChangesNothing()
    {
        _machine.Change(1, Learner(2, replaces: 1, "http://c"));
        _machine.Change(Replacement(2, 7)).Error.Should().Be(EtcdErrors.MemberNotFound);
        _machine.Change(Replacement(1, 2)).Error.Should().Be(EtcdErrors.MemberNotLearner);
        _machine.Applier.Cluster.Members.IsJoint.Should().BeFalse();
        Get(2).IsLearner.Should().BeTrue();
    }

    [Fact]
    public void History_IsTheFirstThatWasPublished_AlsoAfterARestart()
    {
        _machine.Apply(CommandKind.MemberAttributes, new MemberAttributes { History = 5 });
        _machine.Restart();
        _machine.Apply(CommandKind.MemberAttributes, new MemberAttributes { History = 6 });
        _machine.Applier.Cluster.History.Should().Be(5);
    }

    /// <summary>
    /// C5: a learner can replace only an existing voter, and a voter has at most one replacement, whatever the limit on
    /// learners is.
    /// </summary>
    [Fact]
    public void Replacement_NeedsAVoter_AndAllowsOneLearner()
    {
        _machine.Change(0, Learner(2, replaces: 1, "http://c")).Error.Should().BeNull();
        _machine.Change(0, Learner(3, replaces: 1, "http://d")).Error.Should().Be(KvStoreErrors.ReplacementUnderWay);
        _machine.Change(0, Learner(3, replaces: 2, "http://d")).Error.Should().Be(KvStoreErrors.OnlyVotersAreReplaced);
        _machine.Change(0, Learner(3, replaces: 9, "http://d")).Error.Should().Be(EtcdErrors.MemberNotFound);
        _machine.Change(0, Step(Kind.AddLearner, 3, "http://d")).Error.Should().BeNull();
        _machine.Change(Adoption(3, replaces: 1)).Error.Should().Be(KvStoreErrors.ReplacementUnderWay);
        _machine.Change(Adoption(3, replaces: 0)).Error.Should().BeNull();
        _machine.Change(Adoption(2, replaces: 0)).Error.Should().BeNull();
        _machine.Change(Adoption(3, replaces: 1)).Error.Should().BeNull();
        (Get(3).AutoPromote, Get(3).Replaces.Value).Should().Be((true, 1UL));
        _machine.Change(Adoption(1, replaces: 0)).Error.Should().Be(EtcdErrors.MemberNotLearner);
        _machine.Change(Adoption(9, replaces: 0)).Error.Should().Be(EtcdErrors.MemberNotFound);
    }

    /// <summary>
    /// C4: --force-new-cluster works during a joint change, on both the leaving and the joining member.
    /// </summary>
    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 1)]
    public void Forced_EndsAJointChange(ulong stays, ulong goes)
    {
        _machine.Change(1, Learner(2, replaces: 1, "http://c"));
        _machine.Change(Replacement(2, 1));
        var forced = new MembershipCommand { Forced = true, Steps = { Step(Kind.Remove, goes) } };
        _machine.Change(forced).Error.Should().BeNull();
        (_machine.Applier.Cluster.Members.Members.Should().ContainSingle().Which.Id.Value, Get(stays).Stage)
            .Should()
            .Be((stays, MemberStage.Settled));
    }

    private static MembershipStep Learner(ulong id, ulong replaces, string url) =>
        new()
        {
            Kind = Kind.AddLearner,
            Member = new MemberRecord
            {
                Id = id,
                PeerUrls = { url },
                AutoPromote = true,
                Replaces = replaces,
            },
        };

    private static MembershipStep Adoption(ulong id, ulong replaces) =>
        new()
        {
            Kind = Kind.Adopt,
            Member = new MemberRecord
            {
                Id = id,
                AutoPromote = true,
                Replaces = replaces,
            },
        };

    private static MembershipCommand Replacement(ulong promoted, ulong removed) =>
        new() { Joint = true, Steps = { Step(Kind.Promote, promoted), Step(Kind.Remove, removed) } };

    private Member Get(ulong id) => _machine.Applier.Cluster.Members.Find(new MemberId(id))!;

    private static MembershipStep Step(Kind kind, ulong id, params string[] urls) =>
        new()
        {
            Kind = kind,
            Member = new MemberRecord { Id = id, PeerUrls = { urls } },
        };
}
