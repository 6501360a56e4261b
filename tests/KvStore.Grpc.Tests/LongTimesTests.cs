using System.Net.Sockets;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Huge durations that people write to mean "forever" must not exceed the limits of timers or socket options.
/// </summary>
public sealed class LongTimesTests
{
    public static TheoryData<TimeSpan> Times =>
        [
            TimeSpan.FromSeconds(128),
            TimeSpan.FromHours(10),
            TimeSpan.FromDays(1),
            TimeSpan.FromDays(365),
            TimeSpan.MaxValue,
        ];

    [Theory]
    [MemberData(nameof(Times))]
    public void EveryTime_IsTakenByTimersAndSockets(TimeSpan time)
    {
        using var limit = new CancellationTokenSource(LongTimes.Limit(time));
        using var pause = new CancellationTokenSource(LongTimes.Pause(time));
        (limit.IsCancellationRequested || pause.IsCancellationRequested).Should().BeFalse();
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        SilentConnections.GiveUp(socket, time, time);
        var probes = (int)socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount)!;
        var interval = (int)socket.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval)!;
        // The keep-alive probes span the requested time, up to the kernel's maximum of 48 days.
        ((long)probes * interval)
            .Should()
            .BeInRange(
                (long)Math.Min(time.TotalSeconds, 32767 * 127),
                (long)Math.Min(time.TotalSeconds, 32767 * 127) + interval
            );
    }

    [Fact]
    public void Limit_IsNoneBeyondTimers_AndHasPassedBelowZero()
    {
        LongTimes.Limit(TimeSpan.FromDays(100)).Should().Be(Timeout.InfiniteTimeSpan);
        LongTimes.Limit(Timeout.InfiniteTimeSpan).Should().Be(Timeout.InfiniteTimeSpan);
        LongTimes.Limit(TimeSpan.FromSeconds(-1)).Should().Be(TimeSpan.Zero);
        LongTimes.Limit(TimeSpan.FromDays(40)).Should().Be(TimeSpan.FromDays(40));
        LongTimes.Pause(Timeout.InfiniteTimeSpan).Should().Be(LongTimes.TimerMax);
    }

    [Fact]
    public void TimeoutHeader_OfTheLongestTime_HasEightDigits() =>
        TimeoutGrammar.Format(TimeSpan.MaxValue).Should().Be("99999999H");
}
