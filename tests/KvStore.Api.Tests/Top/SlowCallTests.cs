using KvStore.Primitives;
using KvStore.Protocol.Tops;

namespace KvStore.Api.Tests;

public sealed class SlowCallTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(true, 20, 300, 4000)]
    [InlineData(false, 0, 4320, 0)]
    public void Stages_OfACommandAndOfARead_AddUpToTheCall(bool isCommand, long disk, long consensus, long apply)
    {
        var clock = new StageClock(_time);
        clock.OnApplyStarted();
        clock.OnEntryApplied();
        clock.OnApplied();
        // Simulates that the apply thread starts a batch, but applies no log entry in it.
        clock.OnApplyStarted();
        var arrived = After(500);
        var asked = After(1);
        After(20);
        // This sync of the write-ahead log began before the measured call, so only its last 20 microseconds can count
        // as the call's disk time.
        clock.OnSynced(TimeSpan.FromMicroseconds(100));
        After(300);
        clock.OnApplyStarted();
        After(4000);
        clock.OnEntryApplied();
        clock.OnApplyStarted();
        var marks = clock.OnReplied(default, asked, isCommand);

        clock
            .Divide(arrived, marks, After(50_000))
            .Should()
            .Be(
                new SlowCall
                {
                    ReceiveMicros = 1,
                    DiskMicros = disk,
                    ConsensusMicros = consensus,
                    ApplyMicros = apply,
                    AnswerMicros = 50_000,
                }
            );
    }

    [Fact]
    public void PasswordCheck_BetweenAReadAndACommand_IsNotConsensus()
    {
        var clock = new StageClock(_time);
        var arrived = After(0);
        var marks = clock.OnReplied(default, After(1), isCommand: false);
        marks = clock.OnReplied(marks, After(400), isCommand: true);

        clock.Divide(arrived, marks, After(0)).Should().Be(new SlowCall { ReceiveMicros = 401 });
    }

    [Fact]
    public void Command_ThatIsRefusedInTheQueue_SpentAllItsTimeThere()
    {
        var clock = new StageClock(_time);
        var call = new PendingCall(RequestId.None, After(0), deadline: 0)
        {
            IsCommand = true,
            WaitsSince = default(Instant),
        };
        var ended = After(700);
        clock.OnSynced(TimeSpan.FromMicroseconds(100));

        var stages = clock.Divide(call.Started, clock.OnReplied(default, call), ended);

        stages.Should().Be(new SlowCall { ReceiveMicros = 700, QueueMicros = 700 });
    }

    [Fact]
    public void Slowest_OfRandomCalls_AreThoseOfAFullList()
    {
        var slowest = new SlowestCalls(_time);
        var random = new Prng(3);
        var all = Enumerable
            .Range(0, 5000)
            .Select(_ => (Ended: After(1000), Took: (long)random.Below(1_000_000)))
            .ToList();
        foreach (var (ended, took) in all.Where(call => slowest.Accepts(call.Ended, call.Took)))
            slowest.Add(ended, took, new SlowCall { AnswerMicros = took });

        slowest
            .Since(all[3000].Ended, default)
            .Select(call => call.AnswerMicros)
            .Should()
            .Equal(all.Skip(3000).Select(call => call.Took).OrderDescending().Take(10));
    }

    private long After(int micros)
    {
        _time.Advance(TimeSpan.FromMicroseconds(micros));
        return _time.GetTimestamp();
    }
}
