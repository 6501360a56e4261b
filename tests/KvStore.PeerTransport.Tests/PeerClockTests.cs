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
    public async Task Peer_WhoseClockIsAhead_IsReported()
    {
        await using var right = await Member.StartAsync(1, change: static options =>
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
        var line = await right.Log.FirstAsync("prober found high clock drift", TimeSpan.FromSeconds(30));
        line["remote-peer-id"].Should().Be(ahead.Id.ToString());
        Math.Round(((TimeSpan)line["clock-drift"]!).TotalHours).Should().Be(1);
    }

    private sealed class HourAhead : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddHours(1);
    }
}
