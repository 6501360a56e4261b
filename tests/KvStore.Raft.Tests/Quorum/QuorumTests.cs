using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>Checks the quorum functions against brute-force implementations.</summary>
public sealed class QuorumTests
{
    private const int Rounds = 20_000;

    [Fact]
    public void Reached_RandomVoters_IsTheGreatestValueThatAMajorityHas()
    {
        var prng = new Prng(1);
        for (var round = 0; round < Rounds; round++)
        {
            var values = RandomValues(prng, prng.Below(10));
            Majority.Reached([.. values]).Should().Be(BruteForceReached(values));
        }
    }

    [Fact]
    public void Reached_RandomJointVoters_IsTheGreatestValueThatBothMajoritiesHave()
    {
        var prng = new Prng(2);
        for (var round = 0; round < Rounds; round++)
        {
            var incoming = RandomValues(prng, prng.Below(6));
            var outgoing = RandomValues(prng, prng.Below(6));
            var expected = Math.Min(BruteForceReached(incoming), BruteForceReached(outgoing));
            Joint.Reached([.. incoming], [.. outgoing]).Should().Be(expected);
        }
    }

    [Fact]
    public void Tally_RandomBallots_AgreesWithEveryWayTheMissingOnesMayVote()
    {
        var prng = new Prng(3);
        for (var round = 0; round < Rounds; round++)
        {
            var ballots = RandomBallots(prng, prng.Below(8));
            Majority.Tally(ballots).Should().Be(BruteForceTally(ballots));
        }
    }

    [Fact]
    public void Tally_RandomJointBallots_IsWonByBothAndLostByEither()
    {
        var prng = new Prng(4);
        for (var round = 0; round < Rounds; round++)
        {
            var incoming = RandomBallots(prng, prng.Below(6));
            var outgoing = RandomBallots(prng, prng.Below(6));
            var first = BruteForceTally(incoming);
            var second = BruteForceTally(outgoing);
            var expected =
                first == VoteResult.Lost || second == VoteResult.Lost ? VoteResult.Lost
                : first == VoteResult.Won && second == VoteResult.Won ? VoteResult.Won
                : VoteResult.Pending;
            Joint.Tally(incoming, outgoing).Should().Be(expected);
        }
    }

    [Theory]
    [InlineData(new ulong[] { }, ulong.MaxValue)]
    [InlineData(new ulong[] { 7 }, 7)]
    [InlineData(new ulong[] { 7, 3 }, 3)]
    [InlineData(new ulong[] { 1, 5, 9 }, 5)]
    [InlineData(new ulong[] { 9, 1, 5, 2 }, 2)]
    [InlineData(new ulong[] { 9, 1, 5, 2, 8 }, 5)]
    public void Reached_KnownVoters_IsAsCountedByHand(ulong[] values, ulong expected) =>
        Majority.Reached(values).Should().Be(expected);

    private static ulong BruteForceReached(ulong[] values) =>
        values.Length == 0
            ? ulong.MaxValue
            : values.Append(0UL).Where(value => values.Count(other => other >= value) * 2 > values.Length).Max();

    // An election is won or lost only if the missing ballots cannot change the result.
    private static VoteResult BruteForceTally(Ballot[] ballots)
    {
        var granted = ballots.Count(ballot => ballot == Ballot.Granted);
        var missing = ballots.Count(ballot => ballot == Ballot.Missing);
        if (ballots.Length == 0)
            return VoteResult.Won;
        var outcomes = Enumerable
            .Range(0, missing + 1)
            .Select(more => (granted + more) * 2 > ballots.Length)
            .Distinct()
            .ToList();
        return outcomes.Count == 2 ? VoteResult.Pending
            : outcomes[0] ? VoteResult.Won
            : VoteResult.Lost;
    }

    private static ulong[] RandomValues(Prng prng, int count) =>
        [.. Enumerable.Range(0, count).Select(_ => prng.Below(12UL))];

    private static Ballot[] RandomBallots(Prng prng, int count) =>
        [.. Enumerable.Range(0, count).Select(_ => (Ballot)prng.Below(3))];
}
