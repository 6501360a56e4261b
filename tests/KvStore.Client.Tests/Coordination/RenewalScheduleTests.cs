using Grpc.Core;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests when sessions renew. The client's clock moves only on request.</summary>
public sealed class RenewalScheduleTests
{
    private const int TimeToLiveSeconds = 9;

    private readonly RecordingFakeTime _time = new();
    private int _renewals;

    [Theory]
    [InlineData(0, 5_000, 5_000)]
    [InlineData(100, 5_000, 4_900)]
    [InlineData(249, 5_000, 4_751)]
    [InlineData(250, 5_000, 5_000)]
    [InlineData(0, 37_000, 37_000)]
    [InlineData(0, 4_999, 4_999)]
    [InlineData(4_916, 333, 84)]
    [InlineData(5_100, 100, 100)]
    [InlineData(6_000, -400, 0)]
    public void Plan_AfterARenewalAtFiveSeconds_JoinsItOnlyIfDueJustAfter(int nowMillis, int dueMillis, int pauseMillis)
    {
        var schedule = new RenewalSchedule(_time);
        schedule.Plan(TimeSpan.FromSeconds(5)).Should().Be(TimeSpan.FromSeconds(5));
        _time.Advance(TimeSpan.FromMilliseconds(nowMillis));

        var pause = schedule.Plan(TimeSpan.FromMilliseconds(dueMillis));

        pause.Should().Be(TimeSpan.FromMilliseconds(pauseMillis));
    }

    [Fact]
    public void Plan_ManyRenewalsDueInTurn_MakesBatchesOfSixteen()
    {
        var schedule = new RenewalSchedule(_time);

        var pauses = Enumerable.Range(5_000, 40).Select(millis => schedule.Plan(TimeSpan.FromMilliseconds(millis)));

        var batches = pauses.CountBy(pause => (int)pause.TotalMilliseconds).Select(batch => (batch.Key, batch.Value));
        batches.ToList().Should().Equal((5_000, 16), (5_016, 16), (5_032, 8));
    }

    [Fact]
    public void Plan_SessionsOfDifferentLengthsInTurn_StillMakesBatches()
    {
        var schedule = new RenewalSchedule(_time);
        int[] dueMillis = [5_000, 20_000, 1_000, 5_100, 20_100, 1_100];

        var pauses = dueMillis.Select(millis => schedule.Plan(TimeSpan.FromMilliseconds(millis)).TotalMilliseconds);

        pauses.ToList().Should().Equal(5_000, 20_000, 1_000, 5_000, 20_000, 1_000);
    }

    [Fact]
    public async Task Sessions_DueShortlyAfterEachOther_RenewTogether()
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
        PauseMillis().Should().Equal(3_000, 2_900);

        _time.Advance(TimeSpan.FromMilliseconds(2_900));
        await UntilPausesAsync(4);
        Volatile.Read(ref _renewals).Should().Be(2);

        // A third session joins the batch of the renewals that follow.
        _time.Advance(TimeSpan.FromMilliseconds(200));
        await client.OpenSessionAsync(TimeSpan.FromSeconds(TimeToLiveSeconds));
        await UntilPausesAsync(5);
        PauseMillis().Should().Equal(3_000, 2_900, 3_000, 3_000, 2_800);
    }

    private Task UntilPausesAsync(int count) => Until.TrueAsync(() => PauseMillis().Count() >= count);

    /// <summary>The pauses between renewals, which last about a third of the time to live.</summary>
    private IEnumerable<double> PauseMillis() =>
        _time
            .Timers.Where(timer => timer is { IsDelay: true, DueTime.TotalSeconds: > 2 and <= 3 })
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
