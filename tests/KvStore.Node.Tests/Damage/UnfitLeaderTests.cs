using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Raft;
using KvStore.StateMachine;
using static KvStore.Node.Tests.DamageScene;

namespace KvStore.Node.Tests;

/// <summary>
/// A leader that sends no snapshots hands over. <see cref="OutvotedTests"/> has the leader that is outvoted.
/// </summary>
public sealed class UnfitLeaderTests
{
    private readonly DamageScene _scene = new(members: 3, static options =>
        options with
        {
            CatchUpEntries = 5,
            CompactLogEvery = 5,
        }
    );

    private readonly TestMember _leader;
    private readonly TestMember _other;
    private readonly TestMember _late;

    public UnfitLeaderTests()
    {
        _leader = Cluster.Leader();
        var others = Cluster.Members.Where(member => member != _leader).ToList();
        _other = others[0];
        _late = others[1];
    }

    private TestCluster Cluster => _scene.Cluster;

    [Fact]
    public void DamagedLeader_HandsOver_WhenAMemberNeedsItsSnapshot()
    {
        LetOneFallBehind();
        Damage(_leader);

        _late.Start();
        Cluster.Until(() => Count(_late, TraceKind.SnapshotInstalled) > 0, "a snapshot");

        _other.Status.IsLeader.Should().BeTrue();
    }

    [Fact]
    public void DamagedLeader_Stays_WhileNoMemberNeedsItsSnapshot()
    {
        var term = _leader.Status.Term;
        Damage(_leader);

        Cluster.Run(30 * _scene.Options.ElectionTimeout);

        _leader.Status.IsLeader.Should().BeTrue();
        _leader.Status.Term.Should().Be(term);
    }

    [Fact]
    public void DamagedLeader_Stays_IfItsOnlySuccessorIsDamagedToo()
    {
        var term = _leader.Status.Term;
        LetOneFallBehind();
        Damage(_leader);
        Damage(_other);

        _late.Start();
        Cluster.Run(30 * _scene.Options.ElectionTimeout);

        _leader.Status.Term.Should().Be(term);
    }

    [Fact]
    public void Leader_ThatTheAlarmCorruptNames_HandsOverEvenToASlowVoter()
    {
        _late.Kill();
        Damage(_other);
        Cluster.Until(() => HealthOf(_other) == MemberHealth.Slow, "a slow voter");

        RaiseCorrupt(_leader.Id);
        Cluster.Run(3 * _scene.Options.ElectionTimeout);

        _other.Status.IsLeader.Should().BeTrue();
    }

    [Fact]
    public void Leader_ThatTheAlarmCorruptNames_SendsNoSnapshot_AndItsSuccessorDoes()
    {
        LetOneFallBehind();
        RaiseCorrupt(_leader.Id);

        _late.Start();
        Cluster.Until(() => Count(_late, TraceKind.SnapshotInstalled) > 0, "a snapshot");

        Count(_leader, TraceKind.SnapshotSendStarted).Should().Be(0);
        _other.Status.IsLeader.Should().BeTrue();
    }

    [Fact]
    public void Leader_Stays_IfTheAlarmCorruptNamesNoMember()
    {
        var term = _leader.Status.Term;
        RaiseCorrupt(MemberId.None);

        Cluster.Run(30 * _scene.Options.ElectionTimeout);

        _leader.Status.IsLeader.Should().BeTrue();
        _leader.Status.Term.Should().Be(term);
    }

    private MemberHealth HealthOf(TestMember member) =>
        _leader.Status.Peers.Single(peer => peer.Member == member.Id).Health;

    private void LetOneFallBehind()
    {
        _late.Kill();
        _scene.Write("later", count: 300);
    }

    private void Damage(TestMember member)
    {
        DamageValue(member, key: 7);
        member.KnownDamage.AskForPass();
        Cluster.Until(() => member.KnownDamage.IsConfirmed, "confirmed damage");
    }

    private void RaiseCorrupt(MemberId named)
    {
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = named.Value,
            Alarm = AlarmType.Corrupt,
        };
        Cluster.AwaitOk(_leader, _leader.Propose(CommandKind.Alarm, alarm.ToByteArray()));
    }
}
