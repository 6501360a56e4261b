using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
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
    private readonly TestMember _sound;
    private readonly TestMember _late;

    public UnfitLeaderTests()
    {
        _leader = Cluster.Leader();
        var others = Cluster.Members.Where(member => member != _leader).ToList();
        _sound = others[0];
        _late = others[1];
    }

    private TestCluster Cluster => _scene.Cluster;

    [Fact]
    public void DamagedLeader_HandsOver_WhenAMemberNeedsItsSnapshot()
    {
        LetOneFallBehind();
        DamageLeader();

        _late.Start();
        Cluster.Until(() => Count(_late, TraceKind.SnapshotInstalled) > 0, "a snapshot");

        _sound.Status.IsLeader.Should().BeTrue();
    }

    [Fact]
    public void DamagedLeader_Stays_WhileNoMemberNeedsItsSnapshot()
    {
        var term = _leader.Status.Term;
        DamageLeader();

        Cluster.Run(30 * _scene.Options.ElectionTimeout);

        _leader.Status.IsLeader.Should().BeTrue();
        _leader.Status.Term.Should().Be(term);
    }

    [Fact]
    public void Leader_ThatTheAlarmCorruptNames_SendsNoSnapshot_AndItsSuccessorDoes()
    {
        LetOneFallBehind();
        RaiseCorrupt(_leader.Id);

        _late.Start();
        Cluster.Until(() => Count(_late, TraceKind.SnapshotInstalled) > 0, "a snapshot");

        Count(_leader, TraceKind.SnapshotSendStarted).Should().Be(0);
        _sound.Status.IsLeader.Should().BeTrue();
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

    private void LetOneFallBehind()
    {
        _late.Kill();
        _scene.Write("later", count: 300);
    }

    private void DamageLeader()
    {
        DamageValue(_leader, key: 7);
        _leader.KnownDamage.AskForPass();
        Cluster.Until(() => _leader.KnownDamage.IsConfirmed, "confirmed damage");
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
