using KvStore.Load;

namespace KvStore.Ctl.Tests;

public sealed class BenchVerdictTests
{
    private const string Strict = "--fail-on-errors";

    private readonly FakeTimeProvider _time = new();
    private readonly Tally _tally;

    public BenchVerdictTests() => _tally = new Tally(_time);

    [Fact]
    public void Calls_ThatSucceededOnlyInTheWarmUp_AreNamed()
    {
        Succeed();
        _tally.Begin();
        _tally.Failed("full");

        Verdict()
            .Should()
            .Throw<CtlException>()
            .WithMessage("put: 3 calls succeeded, but none in the measured time (full)");
    }

    [Fact]
    public void Call_WithoutAnAnswer_IsNotSaidToHaveFailed()
    {
        _tally.Begin();
        LeaveUnanswered(seconds: 1);

        Verdict().Should().Throw<CtlException>().WithMessage("put: no call was answered in the measured time");
    }

    [Fact]
    public void FailedCalls_FailTheRun_OnlyWithTheFlag()
    {
        _tally.Failed("busy");
        _tally.Begin();
        Succeed();
        _tally.Failed("busy");

        Verdict().Should().NotThrow();
        Verdict(Strict)
            .Should()
            .Throw<CtlException>()
            .WithMessage("put: 2 calls failed, 1 of them in the warm-up (busy)");
    }

    [Fact]
    public void Call_ThatRunsAtTheEnd_IsAnErrorOnlyAfterTheTimeout()
    {
        _tally.Begin();
        Succeed();
        LeaveUnanswered(seconds: 4);

        Verdict(Strict).Should().NotThrow();
        Verdict(Strict, "--command-timeout=3s").Should().Throw<CtlException>().WithMessage("*no answer after 4.00 s");
        Verdict(Strict, "--command-timeout=3s", "--rate=9")
            .Should()
            .Throw<CtlException>()
            .WithMessage("*behind --rate*");
    }

    [Theory]
    [InlineData(0, "watch: no event arrived in the measured time")]
    [InlineData(1, "watch: 2 events are missing")]
    public void MissingEvents_AreNotBlamedOnThePuts(long events, string error)
    {
        _tally.Begin();
        Succeed();
        var result = new WatchResult(_tally.Result("watch") with { Done = events }, _tally.Result("put"), 3 - events);
        using var call = new CtlRun().Parse("bench", "watch", Strict);

        Invoking(() => BenchVerdict.Check(call, result)).Should().Throw<CtlException>().WithMessage(error);
    }

    private void Succeed() => _tally.Succeeded(_time.GetTimestamp(), bytes: 0, count: 3);

    private void LeaveUnanswered(int seconds)
    {
        _tally.GivenUp(_time.GetTimestamp());
        _time.Advance(TimeSpan.FromSeconds(seconds));
    }

    private Action Verdict(params string[] flags) =>
        () =>
        {
            using var call = new CtlRun().Parse(["bench", "put", .. flags]);
            BenchVerdict.Check(call, _tally.Result("put"));
        };
}
