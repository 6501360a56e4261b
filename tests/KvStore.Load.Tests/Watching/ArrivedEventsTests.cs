namespace KvStore.Load.Tests;

public sealed class ArrivedEventsTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Tally _tally;
    private readonly ArrivedEvents _arrived;

    public ArrivedEventsTests()
    {
        _tally = new Tally(_time);
        _tally.Begin();
        _arrived = new ArrivedEvents(_tally);
    }

    [Fact]
    public void EventsOfOnePut_AreEachCounted_WithTheTimeOfTheLast()
    {
        var written = _time.GetTimestamp();
        _time.Advance(TimeSpan.FromMilliseconds(1));
        _arrived.TryAdd(Message(written)).Should().BeTrue();
        _time.Advance(TimeSpan.FromMilliseconds(1));
        _arrived.TryAdd(Message(written, written)).Should().BeTrue();
        _tally.Done.Should().Be(0);

        _arrived.Flush();
        _arrived.Flush();

        var result = _tally.Result("x");
        (result.Done, result.Latency.Count, result.BytesReceived).Should().Be((3L, 3L, 3L * EventStamp.Length));
        result.Latency.Micros(0).Should().BeInRange(1990, 2010); // The histogram keeps three digits.
        result.Latency.Micros(100).Should().Be(result.Latency.Micros(0));
    }

    [Fact]
    public void EventsOfAnotherPut_DoNotWaitForIt()
    {
        _arrived.TryAdd(Message(1, 1, 2));

        _tally.Done.Should().Be(2);
    }

    [Fact]
    public void AMessageWithoutEvents_IsNotTaken()
    {
        _arrived.TryAdd([1, 2, 3]).Should().BeFalse();
        _arrived.Flush();
        _tally.Total.Should().Be(0);
    }

    private static byte[] Message(params long[] written)
    {
        var message = new byte[written.Length * EventStamp.Length];
        for (var i = 0; i < written.Length; i++)
            EventStamp.Write(message.AsSpan(i * EventStamp.Length), written[i]);
        return message;
    }
}
