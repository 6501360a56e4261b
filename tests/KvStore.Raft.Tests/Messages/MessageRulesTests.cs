using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class MessageRulesTests
{
    private const string NotConsecutive = "an append whose entries are not consecutive";
    private const string InvalidPrevious = "an append with an invalid previous entry";

    [Theory]
    [InlineData(1UL << 62, null)]
    [InlineData((1UL << 62) + 1, "a message with an impossible number")]
    public void Fault_EachNumber_HasALimit(ulong number, string? fault)
    {
        var vote = Message(RaftMessageKind.Vote);
        Fault(vote with { Term = new(number) }).Should().Be(fault);
        Fault(vote with { CommitTerm = new(number) }).Should().Be(fault);
        Fault(vote with { Index = new(number) }).Should().Be(fault);
        Fault(vote with { HintIndex = new(number) }).Should().Be(fault);
        Fault(vote with { Commit = new(number) }).Should().Be(fault);
    }

    [Theory]
    [InlineData(0, 0, new ulong[] { 1, 1, 5 }, null)]
    [InlineData(7, 5, new ulong[] { 5 }, null)]
    [InlineData(7, 6, new ulong[] { }, InvalidPrevious)]
    [InlineData(7, 0, new ulong[] { }, InvalidPrevious)]
    [InlineData(0, 1, new ulong[] { }, InvalidPrevious)]
    [InlineData(7, 3, new ulong[] { 2 }, NotConsecutive)]
    [InlineData(7, 3, new ulong[] { 5, 4 }, NotConsecutive)]
    [InlineData(7, 3, new ulong[] { 6 }, NotConsecutive)]
    [InlineData(0, 0, new ulong[] { 0 }, NotConsecutive)]
    public void Fault_AppendOfTermFive_NeedsRisingTerms(ulong after, ulong logTerm, ulong[] terms, string? fault)
    {
        var append = Message(RaftMessageKind.Append) with
        {
            Index = new(after),
            LogTerm = new(logTerm),
            Entries = terms.Select((term, i) => Entry(term, after + 1 + (ulong)i)).ToArray(),
        };
        Fault(append).Should().Be(fault);
    }

    [Fact]
    public void Fault_EntriesThatDoNotBelong_AreNamed()
    {
        LogEntry[] entries = [Entry(5, 2) with { Kind = LogEntryKind.Empty }];
        Fault(Message(RaftMessageKind.Append) with { Entries = entries }).Should().Be(NotConsecutive);
        Fault(Message(RaftMessageKind.Commit) with { Entries = entries })
            .Should()
            .Be("entries in a message of a kind without entries");
        Fault(Message(RaftMessageKind.Propose) with { Term = Term.Zero, Entries = entries })
            .Should()
            .Be("a forwarded proposal of an unknown kind");
    }

    [Fact]
    public void PromisesDurability_HoldsForVotesAndAcknowledgements_AndForARejectedPreVote()
    {
        RaftMessageKind[] always = [RaftMessageKind.Vote, RaftMessageKind.VoteResponse, RaftMessageKind.AppendResponse];
        var kinds = Enum.GetValues<RaftMessageKind>();
        kinds.Where(kind => Message(kind).PromisesDurability).Should().Equal(always);
        kinds
            .Where(kind => (Message(kind) with { Reject = true }).PromisesDurability)
            .Should()
            .Equal([RaftMessageKind.PreVoteResponse, .. always]);
    }

    private static string? Fault(in RaftMessage message) => MessageRules.Fault(message, new MemberId(1));

    private static LogEntry Entry(ulong term, ulong index) => new(new(term), new(index), LogEntryKind.Command, default);

    private static RaftMessage Message(RaftMessageKind kind) =>
        new()
        {
            Kind = kind,
            From = new MemberId(2),
            To = new MemberId(1),
            Term = new Term(5),
        };
}
