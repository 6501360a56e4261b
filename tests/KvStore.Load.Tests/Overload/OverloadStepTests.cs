using System.Diagnostics;
using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

public sealed class OverloadStepTests
{
    private const int Rate = 10;
    private const int Seconds = 8;

    private readonly OverloadStep _step = new(
        new StepPlan("step", Seconds) { PerSecond = Rate, Timely = TimeSpan.FromSeconds(0.25) },
        start: 0
    );

    [Theory]
    [InlineData("........", 0)]
    [InlineData("xx......", 2)]
    [InlineData("x..x....", 4)]
    [InlineData("xxxxxx..", null)]
    public void SecondsToNormal_EndWhereThreeSecondsInARowAreTimely(string slowSeconds, int? expected)
    {
        for (var turn = 0; turn < Rate * Seconds; turn++)
            Put(turn, seconds: slowSeconds[turn / Rate] == 'x' ? 0.3 : 0.2);

        _step.SecondsToNormal.Should().Be(expected);
    }

    [Fact]
    public void DoneRate_LeavesOutTheAnswersAfterTheEnd_ButTheLatencyHasThem()
    {
        for (var turn = 0; turn < Rate * Seconds; turn++)
            Put(turn, seconds: 4.05);

        _step.DonePerSecond.Should().Be(Rate / 2);
        _step.SinceDue.Count.Should().Be(Rate * Seconds);
    }

    [Fact]
    public void Turn_IsSkippedAfterASecond()
    {
        _step.IsTooLate(turn: 9, now: 2 * Stopwatch.Frequency).Should().BeTrue();
        _step.IsTooLate(turn: 11, now: 2 * Stopwatch.Frequency).Should().BeFalse();
    }

    [Theory]
    [InlineData(0.9, "*the members held the puts back*")]
    [InlineData(0.1, "*THE GENERATOR FELL BEHIND*")]
    public void Report_SaysWhyTheRateWasNotOffered(double heldBackShare, string note)
    {
        for (var turn = 0; turn < Rate * Seconds / 2; turn++)
            Put(turn, seconds: 0.1);
        var result = new StepResult("step", _step)
        {
            Elections = 0,
            MemberCores = 1,
            GeneratorCores = 1,
            HeldBackShare = heldBackShare,
            OwnMegabytes = 1,
        };

        OverloadReport.Notes(result).Should().ContainSingle().Which.Should().Match(note);
    }

    private void Put(int turn, double seconds)
    {
        var due = _step.DueOf(turn, now: 0);
        var answered = due + (long)(seconds * Stopwatch.Frequency);
        _step.OnSent();
        _step.OnEnded(new SentPut(_step, due, due) { Outcome = PutOutcome.Done }, answered);
        _step.OnAcknowledged(answered);
    }
}
