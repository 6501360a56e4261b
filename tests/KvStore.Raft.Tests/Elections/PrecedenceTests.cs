using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>The member under test has ID 5, and its log ends at index 10 in term 2.</summary>
public sealed class PrecedenceTests
{
    private readonly Precedence _precedence = new();
    private readonly RaftLog _log = new(new LogIndex(10), new Term(2), [], []);

    [Theory]
    [InlineData(6, 2, 10, true)]
    [InlineData(4, 2, 10, false)]
    [InlineData(4, 2, 11, true)]
    [InlineData(4, 3, 9, true)]
    public void PreCandidate_YieldsToALongerLogOrAHigherId(ulong from, ulong logTerm, ulong index, bool yields) =>
        _precedence.TryYield(_log, new MemberId(5), PreVote(from, logTerm, index)).Should().Be(yields);

    [Fact]
    public void Member_YieldsTwice_UntilALeaderIsKnown()
    {
        _precedence.Remember(PreVote(6, 2, 10));
        (YieldsTo(), YieldsTo(), YieldsTo()).Should().Be((6UL, 6UL, null));
        _precedence.TryYield(_log, new MemberId(5), PreVote(6, 2, 10)).Should().BeFalse();
        _precedence.Reset();
        YieldsTo().Should().Be(6);
    }

    [Fact]
    public void Member_YieldsNeitherToAShorterLogNorToAForgottenRequest()
    {
        _precedence.Remember(PreVote(6, 2, 9));
        YieldsTo().Should().BeNull();
        _precedence.Remember(PreVote(6, 2, 10));
        _precedence.Forget();
        YieldsTo().Should().BeNull();
    }

    [Fact]
    public void Remember_KeepsTheBestRequest_AndAVoteBeforeAnyPreVote()
    {
        foreach (var from in new ulong[] { 2, 7, 3 })
            _precedence.Remember(PreVote(from, 2, 10));
        YieldsTo().Should().Be(7);
        _precedence.Remember(PreVote(1, 2, 10) with { Kind = RaftMessageKind.Vote });
        _precedence.Remember(PreVote(8, 3, 20));
        YieldsTo().Should().Be(1);
    }

    private ulong? YieldsTo() => _precedence.TryYield(_log, out var request) ? request.From.Value : null;

    private static RaftMessage PreVote(ulong from, ulong logTerm, ulong index) =>
        new()
        {
            Kind = RaftMessageKind.PreVote,
            From = new MemberId(from),
            To = new MemberId(5),
            LogTerm = new Term(logTerm),
            Index = new LogIndex(index),
        };
}
