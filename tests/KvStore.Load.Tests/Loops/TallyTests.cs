namespace KvStore.Load.Tests;

public sealed class TallyTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Tally _tally;

    public TallyTests() => _tally = new Tally(_time);

    [Fact]
    public void Tally_BeforeBeginAndAfterEnd_CountsNothing()
    {
        _tally.Succeeded(_time.GetTimestamp(), bytes: 10);
        _tally.Failed("before");
        _tally.Begin();
        _tally.Succeeded(_time.GetTimestamp(), bytes: 3);
        _time.Advance(TimeSpan.FromSeconds(1));
        _tally.End();
        _tally.Succeeded(_time.GetTimestamp(), bytes: 10);
        _tally.Failed("after");

        var result = _tally.Result("x");

        (result.Done, result.BytesReceived, result.Seconds, result.PerSecond).Should().Be((1L, 3L, 1.0, 1.0));
        result.Failures.Should().BeEmpty();
        _tally.Total.Should().Be(3);
    }

    [Fact]
    public void Timeline_HoldsWhatEachSecondDid()
    {
        _tally.Begin();
        foreach (var count in new[] { 2, 0, 5 })
        {
            if (count > 0)
                _tally.Succeeded(_time.GetTimestamp(), bytes: 0, count);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        _time.Advance(TimeSpan.FromMilliseconds(5)); // A real run ends slightly after a full second.
        _tally.End();

        _tally.Result("x").Timeline.Should().Equal(2L, 0L, 5L);
    }
}
