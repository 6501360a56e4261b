using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class StallLogTests
{
    private readonly LoggedLines _lines = new();

    [Fact]
    public void Stall_IsLoggedAtOnce_RepeatedWhileItLasts_AndEnded()
    {
        var log = new StallLog(_lines.Logger);
        var logged = new SortedDictionary<int, string>();
        for (var second = 0; second < 60; second++)
        {
            var stall = second is (>= 2 and < 40) or 42
                ? new Stall(StallKind.Log, TimeSpan.FromSeconds(second - 1))
                : default(Stall?);
            log.OnTick(new Instant(second * TimeSpan.TicksPerSecond), stall);
            foreach (var line in _lines.Take())
                logged.Add(second, line);
        }

        logged.Keys.Should().Equal(2, 17, 32, 40);
        logged[2]
            .Should()
            .ContainAll("the member is stalled", "\"part\":\"log\"", "the write-ahead log has not synced");
        logged[40].Should().ContainAll("the member makes progress again", "\"stalled-for\":\"38s\"");
    }
}
