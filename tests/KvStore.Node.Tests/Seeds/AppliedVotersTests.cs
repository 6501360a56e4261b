using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.StateMachine;

namespace KvStore.Node.Tests;

/// <summary>
/// The simulator checks that a committed entry is on the voters' disks. It must use the voters at that entry's index,
/// even while a restarted member replays an older membership.
/// </summary>
public sealed class AppliedVotersTests
{
    private static readonly MemberId _one = new(1);
    private static readonly MemberId _two = new(2);

    private readonly AppliedVoters _voters = new();

    [Fact]
    public void Voters_WhileAMemberReplaysAnOldMembership_AreTheLatest()
    {
        Learn(80, _one);
        _voters.Of(new LogIndex(80), isSettled: true).Should().Equal(_one);
        _voters.Of(new LogIndex(90), isSettled: false).Should().BeEmpty();
        Learn(90, _two);
        _voters.Of(new LogIndex(100), isSettled: true).Should().Equal(_two);

        // A member restarts from a store that predates the membership change.
        Learn(84, _one);
        _voters.Of(new LogIndex(112), isSettled: true).Should().Equal(_two);
    }

    [Fact]
    public void Voters_OfAReplayedEntry_AreItsOriginalVoters()
    {
        Learn(10, _one);
        _voters.Of(new LogIndex(10), isSettled: true);
        _voters.Of(new LogIndex(20), isSettled: true);
        _voters.Of(new LogIndex(30), isSettled: false);
        Learn(30, _one, _two);
        _voters.Of(new LogIndex(40), isSettled: true);

        _voters.Of(new LogIndex(15), isSettled: true).Should().Equal(_one);
        _voters.Of(new LogIndex(25), isSettled: true).Should().BeEmpty();
        _voters.Of(new LogIndex(30), isSettled: true).Should().BeEmpty();
        _voters.Of(new LogIndex(40), isSettled: true).Should().Equal(_one, _two);
    }

    [Fact]
    public void Leader_ThatHasNotAppliedAChange_LeadsTheEarlierVoters()
    {
        static NodeStatus Leading(NodeStatus status) => status with { Role = NodeRole.Leader };
        Learn(63, _one);
        _voters.LeadsEarlierVoters(Leading(Status(52, _one, _two))).Should().BeTrue();
        _voters.LeadsEarlierVoters(Status(52, _one, _two)).Should().BeFalse();
        _voters.LeadsEarlierVoters(Leading(Status(63, _one))).Should().BeFalse();
    }

    private void Learn(ulong applied, params MemberId[] voters) => _voters.Learn(Status(applied, voters));

    private static NodeStatus Status(ulong applied, params MemberId[] voters) =>
        new()
        {
            Cluster = new ClusterId(1),
            Self = voters[0],
            AppliedIndex = new LogIndex(applied),
            Members =
            [
                .. voters.Select(static id => new Member { Id = id }),
                new Member { Id = new MemberId(9), IsLearner = true },
            ],
        };
}
