using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>Tests which calls get memory for large answers, in which order, and which calls lose it.</summary>
public sealed class AnswerBudgetTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(7);

    private readonly ManualTime _time = new();
    private readonly AnswerBudget _budget;

    public AnswerBudgetTests() => _budget = new AnswerBudget(100, _time);

    [Fact]
    public async Task Answer_BeyondTheBudget_WaitsForItsTurn()
    {
        var first = _budget.TryTake(80, Nothing)!;
        _budget.TryTake(30, Nothing).Should().BeNull();
        var second = _budget.TakeInTurnAsync(30, Nothing, _limit, default).AsTask();
        // It would fit, but others wait already.
        _budget.TryTake(10, Nothing).Should().BeNull();
        second.IsCompleted.Should().BeFalse();

        _budget.GiveBack(first);
        (await second)!.Bytes.Should().Be(30);
        _budget.HeldBytes.Should().Be(30);
    }

    [Fact]
    public async Task Answer_LargerThanTheBudget_GetsItsTurn_AndLeavesSomeToOthers()
    {
        var first = _budget.TryTake(26, Nothing)!;
        var large = _budget.TakeInTurnAsync(1000, Nothing, _limit, default).AsTask();
        large.IsCompleted.Should().BeFalse();
        _budget.GiveBack(first);
        var taken = (await large)!;
        var other = _budget.TryTake(25, Nothing)!;
        _budget.TryTake(1, Nothing).Should().BeNull();
        _budget.Resize(taken, 2000);
        _budget.GiveBack(taken);
        _budget.GiveBack(other);
        _budget.HeldBytes.Should().Be(0);
    }

    [Fact]
    public async Task Waiting_BeyondItsLimit_EndsWithoutMemory()
    {
        _budget.Take(60, Nothing);
        _budget.Take(40, Nothing);
        var waiting = _budget.TakeInTurnAsync(1, Nothing, _limit, default).AsTask();
        _time.Advance(_limit);
        (await waiting).Should().BeNull();
        (_budget.HeldBytes, _budget.Waiting).Should().Be((100, 0));
    }

    [Fact]
    public async Task Waiting_OfACallerWhoLeaves_LetsTheNextOneIn()
    {
        _budget.Take(60, Nothing);
        using var leaving = new CancellationTokenSource();
        var large = _budget.TakeInTurnAsync(50, Nothing, _limit, leaving.Token).AsTask();
        var small = _budget.TakeInTurnAsync(40, Nothing, _limit, default).AsTask();
        await leaving.CancelAsync();
        await Awaiting(() => large).Should().ThrowAsync<OperationCanceledException>();
        (await small)!.Bytes.Should().Be(40);
        _budget.HeldBytes.Should().Be(100);
    }

    [Fact]
    public async Task Answer_WhoseReaderTakesNothing_GivesWayToThoseWhoWait()
    {
        HeldAnswer? unread = null, read = null;
        unread = _budget.Take(60, () => _budget.GiveBack(unread!));
        read = _budget.Take(40, () => _budget.GiveBack(read!));
        unread.OnOffered();
        read.OnOffered();
        _time.Advance(AnswerBudget.StallMax);
        // Nobody waited: there was no need.
        _budget.HeldBytes.Should().Be(100);

        var waiting = _budget.TakeInTurnAsync(50, Nothing, _limit, default).AsTask();
        read.OnTaken();
        _time.Advance(TimeSpan.FromSeconds(1));
        (await waiting)!.Bytes.Should().Be(50);
        _budget.HeldBytes.Should().Be(90);
    }

    [Fact]
    public async Task Answer_WhoseReaderTakesNothing_GivesWay_HoweverManyComeToWait()
    {
        HeldAnswer? unread = null;
        unread = _budget.Take(75, () => _budget.GiveBack(unread!));
        unread.OnOffered();
        var first = _budget.TakeInTurnAsync(50, Nothing, _limit, default).AsTask();
        for (var waited = TimeSpan.Zero; waited < _limit; waited += TimeSpan.FromSeconds(0.5))
        {
            _time.Advance(TimeSpan.FromSeconds(0.5));
            _ = _budget.TakeInTurnAsync(50, Nothing, _limit, default).AsTask();
        }

        ((await first)?.Bytes).Should().Be(50);
    }

    private static void Nothing()
    {
    }
}
