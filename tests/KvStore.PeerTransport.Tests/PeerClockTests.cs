using KvStore.Primitives;

namespace KvStore.PeerTransport.Tests;

public sealed class PeerClockTests
{
    private static readonly DateTimeOffset _sent = DateTimeOffset.UnixEpoch.AddYears(50);

    [Theory]
    [InlineData(-3, 3.0)]
    [InlineData(-1, null)]
    [InlineData(9, null)]
    [InlineData(12, 2.0)]
    public void Drift_IsWhatARoundTripOfTenSecondsCannotExplain(int peerSeconds, double? expected)
    {
        var drift = PeerClock.HighDrift(PeerClock.Answer(_sent.AddSeconds(peerSeconds)), _sent, _sent.AddSeconds(10));
        (drift?.TotalSeconds).Should().Be(expected);
    }

    [Fact]
    public void Answer_OfAnOlderRelease_ShowsNoDrift() => PeerClock.HighDrift([], _sent, _sent).Should().BeNull();

    [Fact]
    public async Task Peer_WhoseClockIsAhead_IsReported()
    {
        var reported = new TaskCompletionSource<(MemberId, double)>(TaskCreationOptions.RunContinuationsAsynchronously);
        var events = new PeerEvents
        {
            OnClockDrift = (peer, drift) => reported.TrySetResult((peer, Math.Round(drift.TotalHours))),
        };
        await using var right = await Member.StartAsync(1, events, static options =>
            options with
            {
                ProbeInterval = TimeSpan.FromMilliseconds(20),
            }
        );
        await using var ahead = await Member.StartAsync(2, change: static options =>
            options with
            {
                Time = new HourAhead(),
            }
        );
        right.Meet(ahead);
        right.Start();
        ahead.Start();
        (await reported.Task.WaitAsync(TimeSpan.FromSeconds(30))).Should().Be((ahead.Id, 1));
    }

    private sealed class HourAhead : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddHours(1);
    }
}
