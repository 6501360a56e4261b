using Grpc.Core;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests when sessions renew. The client's clock moves only on request.</summary>
public sealed class RenewalScheduleTests
{
    private const int TimeToLiveSeconds = 10;

    private readonly RecordingFakeTime _time = new();
    private int _renewals;

    [Theory]
    [InlineData(0, 5_000, 5_000)]
    [InlineData(0, 3_333, 3_250)]
    [InlineData(100, 5_000, 4_900)]
    [InlineData(249, 5_000, 4_751)]
    [InlineData(250, 5_000, 5_000)]
    [InlineData(166, 333, 84)]
    [InlineData(100, 100, 0)]
    [InlineData(1_000, -400, 0)]
    public void PauseBefore_ADueTime_EndsAtTheLastTickUpToIt(int ageMillis, int dueInMillis, int pauseMillis)
    {
        var schedule = new RenewalSchedule(_time);
        _time.Advance(TimeSpan.FromMilliseconds(ageMillis));

        var pause = schedule.PauseBefore(TimeSpan.FromMilliseconds(dueInMillis));

        pause.Should().Be(TimeSpan.FromMilliseconds(pauseMillis));
    }

    [Fact]
    public async Task Sessions_OpenedWithinOneTick_RenewTogether()
    {
        await using var member = await ScriptedMember.StartAsync(Script);
        var options = new KvClientOptions
        {
            Endpoints = [member.Endpoint],
            KeepAliveTime = null,
            SilenceTimeout = null,
            Time = _time,
        };
        using var client = new KvClient(options);
        await client.OpenSessionAsync(TimeSpan.FromSeconds(TimeToLiveSeconds));
        await UntilPausesAsync(1);
        _time.Advance(TimeSpan.FromMilliseconds(100));
        await client.OpenSessionAsync(TimeSpan.FromSeconds(TimeToLiveSeconds));
        await UntilPausesAsync(2);
        PauseMillis().Should().Equal(3_250, 3_150);

        _time.Advance(TimeSpan.FromMilliseconds(3_150));
        await UntilPausesAsync(4);

        Volatile.Read(ref _renewals).Should().Be(2);
        PauseMillis().Should().Equal(3_250, 3_150, 3_250, 3_250);
    }

    private Task UntilPausesAsync(int count) => Until.TrueAsync(() => PauseMillis().Count() >= count);

    /// <summary>The pauses between renewals, which last about a third of the time to live.</summary>
    private IEnumerable<double> PauseMillis() =>
        _time
            .Timers.Where(timer => timer is { IsDelay: true, DueTime.TotalSeconds: > 3 and < 4 })
            .Select(timer => timer.DueTime.TotalMilliseconds);

    private void Script(ServerServiceDefinition.Builder service) =>
        service
            .Unary(ScriptedMember.Grant, (grant, _) => new LeaseGrantResponse { ID = grant.ID, TTL = grant.TTL })
            .Duplex(ScriptedMember.KeepAlive, async (requests, responses, call) =>
            {
                await requests.MoveNext(call.CancellationToken);
                Interlocked.Increment(ref _renewals);
                var answer = new LeaseKeepAliveResponse { ID = requests.Current.ID, TTL = TimeToLiveSeconds };
                await responses.WriteAsync(answer);
            });
}
