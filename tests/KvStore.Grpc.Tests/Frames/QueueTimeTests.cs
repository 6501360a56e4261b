using System.IO.Pipelines;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>
/// An overloaded server leaves calls unread in their connections, and knows how long they wait there.
/// </summary>
public sealed class QueueTimeTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Pipe _socket = new();

    [Fact]
    public async Task Bytes_ThatAreReadLate_KeepTheTimeOfTheirArrival()
    {
        var input = new TimedInput(new Duplex(_socket.Reader, _socket.Writer), _time);

        await SendAsync(100);
        (await ReadAsync(input, 40)).Should().Be(0);
        await SendAsync(100);
        (await ReadAsync(input, 60)).Should().Be(1);
        (await ReadAsync(input, 100)).Should().Be(1);
        _time.Advance(TimeSpan.FromHours(1));
        await SendAsync(1);
        (await ReadAsync(input, 1)).Should().Be(0);
    }

    [Fact]
    public async Task IncompleteFrame_DoesNotAgeTheBytesAfterIt()
    {
        var input = new TimedInput(new Duplex(_socket.Reader, _socket.Writer), _time);
        await SendAsync(5);
        var incomplete = (await input.ReadAsync(TestContext.Current.CancellationToken)).Buffer;
        input.AdvanceTo(incomplete.Start, incomplete.End);
        _time.Advance(TimeSpan.FromHours(1));

        await SendAsync(95);

        (await ReadAsync(input, 100)).Should().Be(0);
    }

    [Theory]
    [InlineData(0, 256)]
    [InlineData(1_000_000, 4)]
    public void Connection_AddsFewCallsToACongestedPool(long pendingWork, int expectedCalls)
    {
        var backlog = new CallBacklog(max: 256, _time) { PendingWork = () => pendingWork };

        var calls = 0;
        for (; !backlog.IsFull; calls++)
            backlog.OnOpened();

        calls.Should().Be(expectedCalls);
    }

    [Fact]
    public async Task Connection_WhoseCallsWereNeverStarted_IsReadAgainAfterOneTurn()
    {
        var backlog = new CallBacklog(max: 256, _time) { PendingWork = static () => 1_000_000 };
        while (!backlog.IsFull)
            backlog.OnOpened();

        await backlog.UntilRoomAsync(TestContext.Current.CancellationToken);

        backlog.IsFull.Should().BeFalse();
    }

    private async Task SendAsync(int bytes) =>
        await _socket.Writer.WriteAsync(new byte[bytes], TestContext.Current.CancellationToken);

    /// <summary>Takes some bytes, which needs a second, and returns how many seconds they had waited before.</summary>
    private async Task<double> ReadAsync(TimedInput input, int bytes)
    {
        var read = await input.ReadAsync(TestContext.Current.CancellationToken);
        var waited = _time.GetElapsedTime(input.ArrivedAt);
        input.AdvanceTo(read.Buffer.GetPosition(bytes));
        _time.Advance(TimeSpan.FromSeconds(1));
        return waited.TotalSeconds;
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
