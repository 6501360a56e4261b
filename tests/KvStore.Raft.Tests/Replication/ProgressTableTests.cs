using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>Member 1 leads the voters 1 to 3 and the learner 4.</summary>
public sealed class ProgressTableTests
{
    private readonly int[] _priorities = [1, 1, 1, 1];
    private readonly ProgressTable _table;

    public ProgressTableTests()
    {
        _table = new(new RaftOptions { Self = new(1), PriorityOf = member => _priorities[(int)member.Value - 1] });
        _table.Reset(Membership.OfVoters(new(1), new(2), new(3)) with { Learners = [new(4)] }, LogIndex.Zero);
    }

    [Fact]
    public void Successor_IsRankedByPromptnessThenHealthThenPriorityThenLog()
    {
        Successor(committed: 0).Should().Be(2, "of equal members, the first one is taken");
        Peer(2).Accepted(new(5), new(1));
        foreach (var member in new ulong[] { 1, 3, 4 })
            Peer(member).Accepted(new(6), new(1));
        Successor(committed: 5).Should().Be(3, "its log is longer");

        _priorities[1] = 50;
        Successor(committed: 5).Should().Be(2, "its priority is higher");
        Successor(committed: 6).Should().Be(3, "a priority does not count while a committed entry is unsent");

        Peer(2).Reported(MemberHealth.Slow, isFull: false);
        Successor(committed: 5).Should().Be(3, "it is healthy");
        FallSilent(3);
        Successor(committed: 5).Should().Be(2, "it answers");
    }

    [Fact]
    public void Successor_AllOtherVotersSick_IsNone()
    {
        Peer(2).Reported(MemberHealth.Sick, isFull: false);
        Peer(3).Reported(MemberHealth.Sick, isFull: false);
        Successor(committed: 0).Should().BeNull();
    }

    [Fact]
    public void CanElect_CountsPromptVotersOfSufficientHealth()
    {
        _table.CanElect(MemberHealth.Healthy, withOwnVote: false).Should().BeTrue();
        Peer(3).Reported(MemberHealth.Slow, isFull: false);
        _table.CanElect(MemberHealth.Healthy, withOwnVote: false).Should().BeFalse();
        _table.CanElect(MemberHealth.Healthy, withOwnVote: true).Should().BeTrue();
        _table.CanElect(MemberHealth.Slow, withOwnVote: false).Should().BeTrue();
        FallSilent(3);
        _table.CanElect(MemberHealth.Slow, withOwnVote: false).Should().BeFalse();
    }

    [Fact]
    public void QuorumRound_IsNeverAboveTheLatestRound()
    {
        Peer(2).HeartbeatAnswered(round: 9, default, default);
        Peer(3).HeartbeatAnswered(round: 9, default, default);
        _table.QuorumRound(latest: 4).Should().Be(4);
    }

    private Progress Peer(ulong member) => _table.Find(new MemberId(member))!;

    private ulong? Successor(ulong committed) => _table.Successor(new LogIndex(committed))?.Member.Value;

    private void FallSilent(ulong member)
    {
        for (var i = 0; i < 4; i++)
            Peer(member).Tick();
    }
}
