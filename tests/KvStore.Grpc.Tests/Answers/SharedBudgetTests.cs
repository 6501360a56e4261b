using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>Tests which calls get memory for large answers, in which order, and which calls lose it.</summary>
public sealed class SharedBudgetTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(7);

    private static Holder Nothing => On(connection: null);

    private readonly FakeTimeProvider _time = new();
    private readonly SharedBudget _budget;

    public SharedBudgetTests() => _budget = new SharedBudget(100, _time);

    [Fact]
    public async Task Answer_BeyondTheBudget_WaitsForItsTurn()
    {
        var first = _budget.TryTake(80, Nothing)!;
        _budget.TryTake(30, Nothing).Should().BeNull();
        var second = _budget.TakeAsync(30, Nothing, _limit, default).AsTask();
        // Ten bytes would fit into the budget, but this request must not overtake the waiting request for 30 bytes.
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
        var large = _budget.TakeAsync(1000, Nothing, _limit, default).AsTask();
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
        var waiting = _budget.TakeAsync(1, Nothing, _limit, default).AsTask();
        _time.Advance(_limit);
        (await waiting).Should().BeNull();
        (_budget.HeldBytes, _budget.Waiting).Should().Be((100, 0));
    }

    [Fact]
    public async Task Waiting_OfACallerWhoLeaves_LetsTheNextOneIn()
    {
        _budget.Take(60, Nothing);
        using var leaving = new CancellationTokenSource();
        var large = _budget.TakeAsync(50, Nothing, _limit, leaving.Token).AsTask();
        var small = _budget.TakeAsync(40, Nothing, _limit, default).AsTask();
        await leaving.CancelAsync();
        await Awaiting(() => large).Should().ThrowAsync<OperationCanceledException>();
        (await small)!.Bytes.Should().Be(40);
        _budget.HeldBytes.Should().Be(100);
    }

    [Fact]
    public async Task Answer_WhoseReaderTakesNothing_GivesWayToThoseWhoWait()
    {
        var unread = Hold(60, connection: null);
        var read = Hold(40, connection: null);
        unread.OnOffered();
        read.OnOffered();
        _time.Advance(SharedBudget.StallMax);
        // The stalled answers are not evicted, because no call is waiting for memory.
        _budget.HeldBytes.Should().Be(100);

        var waiting = _budget.TakeAsync(50, Nothing, _limit, default).AsTask();
        read.OnTaken();
        _time.Advance(TimeSpan.FromSeconds(1));
        (await waiting)!.Bytes.Should().Be(50);
        _budget.HeldBytes.Should().Be(90);
    }

    [Fact]
    public async Task Answer_WhoseReaderTakesNothing_GivesWay_HoweverManyComeToWait()
    {
        var unread = Hold(75, connection: null);
        unread.OnOffered();
        var first = _budget.TakeAsync(50, Nothing, _limit, default).AsTask();
        for (var waited = TimeSpan.Zero; waited < _limit; waited += TimeSpan.FromSeconds(0.5))
        {
            _time.Advance(TimeSpan.FromSeconds(0.5));
            _ = _budget.TakeAsync(50, Nothing, _limit, default).AsTask();
        }

        ((await first)?.Bytes).Should().Be(50);
    }

    [Fact]
    public async Task Connection_ThatAsksForMuch_WaitsForItself_AndLeavesRoom()
    {
        var greedy = Enumerable.Range(0, 30).Select(_ => WaitAsync(10, "greedy")).ToList();
        (_budget.HeldBytes, _budget.Waiting).Should().Be((50, 25));

        // Another connection does not wait behind the greedy connection's requests, even when it already holds memory.
        WaitAsync(10, "other").IsCompleted.Should().BeTrue();
        var second = await WaitAsync(10, "other");
        _budget.GiveBack(second!);
        _budget.GiveBack((await greedy[0])!);
        (await greedy[5])!.Bytes.Should().Be(10);
    }

    [Fact]
    public void Connection_ThatHoldsNothing_PassesALargeAnswerThatWaits()
    {
        Hold(40, "first");
        WaitAsync(70, "large").IsCompleted.Should().BeFalse();
        _budget.TryTake(10, On("small")).Should().NotBeNull();
        _budget.TryTake(10, On("small")).Should().BeNull();
    }

    [Fact]
    public async Task SlowReaders_GiveWay_TheYoungestFirst_AndOnlyAsManyAsNeeded()
    {
        var oldest = Hold(30, "oldest");
        var older = Hold(30, "older");
        ReadSlowly(seconds: 3, oldest, older);
        var youngest = Hold(30, "youngest");
        ReadSlowly(seconds: 10, oldest, older, youngest);
        _budget.HeldBytes.Should().Be(90);

        var waiting = WaitAsync(30, "new");
        _budget.Waiting.Should().Be(1);
        ReadSlowly(seconds: 1, oldest, older, youngest);

        (oldest.IsGivenUp, older.IsGivenUp, youngest.IsGivenUp).Should().Be((false, false, true));
        (await waiting).Should().NotBeNull();
    }

    [Fact]
    public void SlowReader_DoesNotGiveWay_ToItsOwnCalls()
    {
        var slow = Hold(70, "slow");
        WaitAsync(5, "slow").IsCompleted.Should().BeTrue();
        _ = WaitAsync(70, "slow");
        ReadSlowly(seconds: 6, slow);
        slow.IsGivenUp.Should().BeFalse();
    }

    [Fact]
    public void WaitingCall_OfASlowReader_HoldsNobodyUp()
    {
        var slow = Hold(70, "slow");
        Hold(2, "busy");
        _ = WaitAsync(70, "slow");
        _ = WaitAsync(5, "busy");
        ReadSlowly(seconds: 3, slow);
        (_budget.Waiting, slow.IsGivenUp, _budget.HeldBytes).Should().Be((1, false, 77));
    }

    [Fact]
    public void Reader_WithinItsAllowedTime_IsNotSlow()
    {
        var steady = Hold(70, "steady");
        _ = WaitAsync(70, "other");
        for (var second = 0; second < 6; second++)
        {
            steady.OnOffered();
            _time.Advance(TimeSpan.FromSeconds(1));
            steady.OnTaken(allowed: TimeSpan.FromSeconds(1));
        }

        steady.IsGivenUp.Should().BeFalse();
    }

    private static Holder On(string? connection) => new(static () => { }, connection);

    private Task<BudgetHold?> WaitAsync(long bytes, string connection) =>
        _budget.TakeAsync(bytes, On(connection), _limit, default).AsTask();

    /// <summary>Takes memory for an answer that releases it as soon as it is evicted.</summary>
    private BudgetHold Hold(long bytes, string? connection)
    {
        BudgetHold? held = null;
        return held = _budget.Take(bytes, new Holder(() => _budget.GiveBack(held!), connection));
    }

    private void ReadSlowly(int seconds, params BudgetHold[] answers)
    {
        for (var second = 0; second < seconds; second++)
        {
            Array.ForEach(answers, static answer => answer.OnOffered());
            _time.Advance(TimeSpan.FromSeconds(1));
            Array.ForEach(answers, static answer => answer.OnTaken());
        }
    }
}
