using System.Diagnostics;

namespace KvStore.Load.Tests;

public sealed class ChangeLedgerTests
{
    private readonly KubernetesTally _tally = new();
    private readonly ChangeLedger _ledger;

    public ChangeLedgerTests() => _ledger = new ChangeLedger(static number => $"key{number}", _tally);

    // The writes of revisions 5 and 6 are acknowledged, and two watches get both. A row's first string says what a
    // third watch gets: an event ("5"), a progress notification ("p5") or a compaction ("c6").
    [Theory]
    [InlineData("5 6", "")]
    [InlineData("p4 5 p5 6 p9", "")]
    [InlineData("6", "the event of key5 at revision 5 never came to API server 3")]
    [InlineData("5 p6", "the event of key6 at revision 6 never came to API server 3")]
    [InlineData("5", "")] // The watch is merely slow, which is not a fault.
    [InlineData("c6 6", "")]
    [InlineData("c6 p6", "the event of key6 at revision 6 never came to API server 3")]
    [InlineData("5 5 6", "the event of key5 at revision 5 came again")]
    [InlineData("5 6 5", "the event of key5 at revision 5 came again")]
    [InlineData("6 5", "the event of key5 at revision 5 came after revision 6")]
    [InlineData("p5 5 6", "the event of key5 at revision 5 came after revision 5")]
    [InlineData("5 6 7", "the event of key7 at revision 7 matches no write")]
    public void Events_AreCheckedBeforeAndAfterTheAcknowledgement(string script, string fault)
    {
        foreach (var eventsComeFirst in new[] { false, true })
        {
            var tally = new KubernetesTally();
            var ledger = new ChangeLedger(static number => $"key{number}", tally);
            ledger.OnSending(Change(5), due: 0);
            ledger.OnSending(Change(6), due: 0);
            if (eventsComeFirst)
                Play(ledger, watch: 2, script);
            Play(ledger, watch: 0, "5 6");
            Play(ledger, watch: 1, "5 6");
            ledger.OnAcknowledged(Change(6), Position(6));
            ledger.OnAcknowledged(Change(5), Position(5));
            if (!eventsComeFirst)
                Play(ledger, watch: 2, script);
            ledger.FindMissing();

            string.Join("; ", tally.Faults.Examples).Should().Be(fault);
        }
    }

    [Theory]
    [InlineData(6, 2)]
    [InlineData(5, 0)]
    public void Event_WithOtherRevisionsThanItsWrite_IsWrong(long revision, long previous)
    {
        _ledger.OnSending(Change(5), due: 0);
        _ledger.OnAcknowledged(Change(5), Position(5));

        _ledger.OnEvent(0, Change(5), new ChangePosition(revision, previous));

        (_tally.Faults.WrongEvents, _tally.Troubles).Should().Be((1, 1));
    }

    [Fact]
    public void WriteWithoutAnAnswer_MustReachAllWatchesOrNone()
    {
        _ledger.OnSending(Change(5), due: 0);
        _ledger.OnSending(Change(6), due: 0);
        Play(_ledger, watch: 0, "6 p9");
        Play(_ledger, watch: 1, "6 p9");
        Play(_ledger, watch: 2, "p9");

        _ledger.FindMissing();

        _tally.Faults.Examples.Should().Equal("the event of key6 at revision 6 never came to API server 3");
    }

    [Fact]
    public void Event_OfAWriteOfTheWarmUp_IsNotMeasured()
    {
        var now = Stopwatch.GetTimestamp();
        _tally.MeasureFrom(now);
        _ledger.OnSending(Change(5), due: now - 1);
        _ledger.OnSending(Change(6), due: now);

        Play(_ledger, watch: 0, "5 6");

        _tally.Summarize(Timed.Event).Count.Should().Be(1);
    }

    private static ChangeId Change(long revision) => new(Number: revision, Stamp: 100 + revision);

    private static ChangePosition Position(long revision) => new(revision, Previous: 2);

    private static void Play(ChangeLedger ledger, int watch, string script)
    {
        foreach (var step in script.Split(' '))
        {
            long revision = step[^1] - '0';
            if (step[0] == 'p')
                ledger.OnProgress(watch, revision);
            else if (step[0] == 'c')
                ledger.OnCompacted(watch, revision);
            else
                ledger.OnEvent(watch, Change(revision), Position(revision));
        }
    }
}
