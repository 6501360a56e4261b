using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// A watch stream collects flow-control credit for the responses it has sent, and returns it when the Watch thread
/// asks. This delay must never make a watcher wait for a timer tick (WA-5).
/// </summary>
public sealed class KeptCreditTests
{
    [Fact]
    public void Credit_AfterTheLaneAsked_IsPostedOnce_AndThenKeptAgain()
    {
        var credit = default(KeptCredit);
        (credit.TryKeep(new(1, 10)), credit.TryKeep(new(2, 20))).Should().Be((true, true));
        credit.Ask().Should().Be(new WatchCredit(3, 30));
        credit.Ask().Should().Be(default(WatchCredit));
        (credit.TryKeep(new(4, 40)), credit.TryKeep(new(5, 50))).Should().Be((false, true));
        credit.Ask().Should().Be(new WatchCredit(5, 50));
    }

    [Fact]
    public void ClientThatKeepsUp_NeedsFewCreditMessages_AndNeverLags()
    {
        var fixture = new WatchFixture(new WatchLaneOptions { Prng = new Prng(1), StreamFramesMax = 10 });
        var stream = fixture.OpenStream();
        stream.Create("a");
        for (var revision = 2; revision <= 100; revision++)
        {
            fixture.Put("a");
            stream.ReadAll().Show().Should().Equal($"0@{revision}: a=v@{revision}");
        }

        // The stream's initial flow-control credit covers ten responses. After that, every eleventh response needs a
        // message that returns credit.
        stream.CreditMessages.Should().Be(9);
        fixture.Traces.Should().BeEmpty();
    }

    [Fact]
    public void Statistics_DoNotCountSentFrames()
    {
        var fixture = new WatchFixture();
        var stream = fixture.OpenStream();
        stream.Create("a");
        fixture.Put("a");
        fixture.Put("a");
        stream.Read();

        var statistics = fixture.Statistics();

        (statistics.FramesInFlight, statistics.BytesInFlight).Should().Be((1L, stream.WaitingBytes));
    }

    // The streams' flow-control credit and the memory for past events are so small that both run out all the time. The
    // test sends no timer tick, which could hide a missed wake-up.
    [Fact]
    public void ClientsThatReadAtRandom_GetEveryEvent_WithoutATick()
    {
        for (var seed = 1UL; seed <= 200; seed++)
        {
            var random = new Prng(seed);
            var fixture = new WatchFixture(
                new WatchLaneOptions
                {
                    Prng = random.Fork(),
                    StreamFramesMax = 1 + random.Below(8),
                    StreamBytesMax = 1 + random.Below(400),
                    PastBytesMax = 1 + random.Below(200),
                    FrameBytesMax = 1 + random.Below(100),
                }
            );
            var streams = Enumerable.Range(0, 3).Select(_ => fixture.OpenStream()).ToList();
            var watchers = new Dictionary<(StreamProbe Stream, long Id), List<long>>();
            bool Read(StreamProbe stream)
            {
                var response = stream.TryRead();
                if (response is { Created: true })
                    watchers.Add((stream, response.WatchId), []);
                else if (response is not null)
                    watchers[(stream, response.WatchId)].AddRange(response.Events.Select(e => e.Kv.ModRevision));
                return response is not null;
            }

            var puts = 0;
            var created = 0;
            for (var step = 0; step < 100; step++)
            {
                var stream = streams[random.Below(streams.Count)];
                switch (random.Below(10))
                {
                    case 0:
                        stream.Request("a", start: 1);
                        created++;
                        break;
                    case < 4:
                        fixture.Post(WatchMessage.Committed(fixture.Store.Commit([Change.Put("a", $"{puts++}")])));
                        break;
                    default:
                        Read(stream);
                        break;
                }

                if (random.Chance(1, 2))
                    fixture.Step();
            }

            do fixture.Run();
            while (streams.Any(Read));

            watchers.Should().HaveCount(created, $"seed {seed}");
            foreach (var revisions in watchers.Values)
                revisions.Should().Equal(Enumerable.Range(2, puts).Select(revision => (long)revision), $"seed {seed}");
        }
    }
}
