using System.Text.Json.Nodes;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class LateHeartbeatLogTests
{
    [Fact]
    public void LateHeartbeats_AreLoggedAtOnce_ThenOnceAMinute_UntilAllAreCounted()
    {
        const int LateSeconds = 100;
        var lines = new LoggedLines();
        var log = new LateHeartbeatLog(lines.Logger, TimeSpan.FromMilliseconds(100));

        for (var second = 1; second <= 3 * LateSeconds; second++)
        {
            var now = default(Instant) + TimeSpan.FromSeconds(second);
            log.OnTick(now, new NodeCounters { HeartbeatsLate = Math.Min(second, LateSeconds) });
        }

        var counts = lines.Take().Select(static line => (int)JsonNode.Parse(line)!["count"]!);
        counts.Should().Equal(1, 60, 39);
    }
}
