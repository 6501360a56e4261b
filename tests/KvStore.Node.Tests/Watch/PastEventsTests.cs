using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Tests watchers that start at a past revision and whose clients do not read. Each watcher holds its own copy of the
/// past events, and the memory budget admits two copies.
/// </summary>
public sealed class PastEventsTests
{
    private readonly WatchFixture _fixture = new(new WatchLaneOptions { Prng = new Prng(1), PastBytesMax = 1000 });

    public PastEventsTests() => _fixture.Put("a", new string('x', 600));

    [Fact]
    public void CatchingUp_BeyondTheBudget_WaitsForClientsThatRead()
    {
        var first = CatchUp();
        var second = CatchUp();
        var third = CatchUp();
        (first.Waiting, second.Waiting, third.Waiting).Should().Be((1, 1, 0));

        // Synced watchers share live events, so the budget for past events does not delay them.
        var live = _fixture.OpenStream();
        live.Create("a");
        _fixture.Put("a", "now");
        live.ReadAll().Show().Should().Equal("0@3: a=now@3");
        third.Waiting.Should().Be(0);

        first.Read();
        _fixture.Run();
        third.ReadAll().Sum(response => response.Events.Count).Should().Be(2);
    }

    [Fact]
    public void CatchingUp_BehindClientsThatLeave_GoesOn()
    {
        var first = CatchUp();
        CatchUp();
        var third = CatchUp();
        first.Close();
        third.Waiting.Should().Be(1);
    }

    [Fact]
    public void ClientThatTakesNothing_IsGivenUp_WhenOthersWait()
    {
        var stuck = CatchUp();
        var slow = CatchUp();
        _fixture.Tick(TimeSpan.FromSeconds(60));
        _fixture.Tick(TimeSpan.FromSeconds(60));
        stuck.IsGivenUp.Should().BeFalse();

        CatchUp();
        _fixture.Put("a", "again");
        slow.Read();
        _fixture.Run();
        CatchUp();
        _fixture.Tick(TimeSpan.FromSeconds(1));
        (stuck.IsGivenUp, slow.IsGivenUp).Should().Be((true, false));
    }

    private StreamProbe CatchUp()
    {
        var stream = _fixture.OpenStream();
        stream.Create("a", start: 1);
        return stream;
    }
}
