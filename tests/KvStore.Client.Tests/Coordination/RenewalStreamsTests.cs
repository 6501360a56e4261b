using System.Collections.Concurrent;
using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Client.Tests;

/// <summary>Tests which streams the renewals of sessions use. The client's clock moves only on request.</summary>
public sealed class RenewalStreamsTests : IAsyncLifetime
{
    private const int TimeToLiveSeconds = 30;

    /// <summary>The fake member holds back its answers for this lease until <see cref="_release"/> is set.</summary>
    private const long SlowLease = -1;

    private const long TwiceAnsweredLease = -2;

    private static readonly TimeSpan _period = TimeSpan.FromSeconds(TimeToLiveSeconds / 3);
    private static readonly TimeSpan _keepTime = TimeSpan.FromMilliseconds(250);

    private readonly RecordingFakeTime _time = new();
    private readonly TaskCompletionSource _release = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>For each renewal that has arrived, the number of its stream. Streams are numbered from 1.</summary>
    private readonly ConcurrentQueue<int> _renewals = [];
    private ScriptedMember _member = null!;
    private KvClient _client = null!;
    private GrpcStatus? _endAfterAnswer;
    private int _opened;
    private int _closed;

    public async ValueTask InitializeAsync()
    {
        _member = await ScriptedMember.StartAsync(Script);
        var options = new KvClientOptions
        {
            Endpoints = [_member.Endpoint],
            KeepAliveTime = null,
            SilenceTimeout = null,
            Time = _time,
        };
        _client = new KvClient(options);
    }

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _member.DisposeAsync();
    }

    [Fact]
    public async Task Sessions_DueOneAfterAnother_ShareAStream_WhichClosesBeforeTheyAreDueAgain()
    {
        var gap = _keepTime / 2;
        await _client.OpenSessionAsync(3 * _period);
        await UntilPausesAsync(1);
        _time.Advance(gap);
        await _client.OpenSessionAsync(3 * _period);
        await UntilPausesAsync(2);

        _time.Advance(_period - gap);
        await UntilPausesAsync(3);
        _time.Advance(gap);
        await UntilPausesAsync(4);
        _renewals.Should().Equal(1, 1);

        _time.Advance(gap);
        await Until.TrueAsync(() => Volatile.Read(ref _closed) == 1);

        Task UntilPausesAsync(int count) =>
            Until.TrueAsync(() => _time.Timers.Count(timer => timer.IsDelay && timer.DueTime == _period) >= count);
    }

    [Fact]
    public async Task SurplusAnswer_DoesNotCountForTheNextLease()
    {
        await RenewAsync(TwiceAnsweredLease);

        (await RenewAsync(1)).Should().Be(1);
    }

    [Fact]
    public async Task SlowRenewal_DelaysNoOther_AndItsStreamClosesIfItIsOldByThen()
    {
        await RenewAsync(1);
        var slow = RenewAsync(SlowLease);
        await Until.TrueAsync(() => _renewals.Count == 2);

        (await RenewAsync(2)).Should().Be(2);
        _time.Advance(_keepTime);
        await Until.TrueAsync(() => Volatile.Read(ref _closed) == 1);
        _release.SetResult();

        (await slow).Should().Be(SlowLease);
        await Until.TrueAsync(() => Volatile.Read(ref _closed) == 2);
        _renewals.Should().Equal(1, 1, 2);
    }

    [Fact]
    public async Task AbandonedRenewal_ClosesItsStream_SoNoOtherGetsItsAnswer()
    {
        await RenewAsync(1);
        using var attempt = new CancellationTokenSource();
        var slow = _client.Lease.TryRenewSessionAsync(SlowLease, attempt.Token);
        await Until.TrueAsync(() => _renewals.Count == 2);

        await attempt.CancelAsync();
        await Awaiting(() => slow).Should().ThrowAsync<OperationCanceledException>();
        _release.SetResult();

        (await RenewAsync(2)).Should().Be(2);
        await Until.TrueAsync(() => Volatile.Read(ref _closed) == 1);
        _renewals.Should().Equal(1, 1, 2);
    }

    [Theory]
    [InlineData(StatusCode.OK)]
    [InlineData(StatusCode.Unavailable)]
    [InlineData(StatusCode.Unauthenticated)]
    public async Task Stream_ThatEndedWhileIdle_CostsNoAttempt(StatusCode code)
    {
        _endAfterAnswer = new GrpcStatus(code, "ended");
        await RenewAsync(1);
        await Until.TrueAsync(() => Volatile.Read(ref _closed) == 1);

        (await RenewAsync(2)).Should().Be(2);
    }

    [Fact]
    public async Task Renewals_ThatOverlap_LeaveEightStreamsOpen()
    {
        var renewals = Enumerable.Range(0, 20).Select(_ => RenewAsync(SlowLease)).ToList();
        await Until.TrueAsync(() => _renewals.Count == 20);
        _release.SetResult();
        await Task.WhenAll(renewals);

        await Until.TrueAsync(() => Volatile.Read(ref _closed) == 12);
        await RenewAsync(1);
        _opened.Should().Be(20);
    }

    /// <summary>Returns the lease that the answer names.</summary>
    private async Task<long?> RenewAsync(long lease) =>
        (await _client.Lease.TryRenewSessionAsync(lease, Limits.Patient()))?.ID;

    private void Script(ServerServiceDefinition.Builder service) =>
        service
            .Unary(ScriptedMember.Grant, (grant, _) => new LeaseGrantResponse { ID = grant.ID, TTL = grant.TTL })
            .Duplex(ScriptedMember.KeepAlive, async (requests, responses, call) =>
            {
                var stream = Interlocked.Increment(ref _opened);
                try
                {
                    while (await requests.MoveNext(call.CancellationToken))
                    {
                        var lease = requests.Current.ID;
                        _renewals.Enqueue(stream);
                        if (lease == SlowLease)
                            await _release.Task.WaitAsync(call.CancellationToken);
                        var answer = new LeaseKeepAliveResponse { ID = lease, TTL = TimeToLiveSeconds };
                        await responses.WriteAsync(answer);
                        if (lease == TwiceAnsweredLease)
                            await responses.WriteAsync(answer);
                        if (_endAfterAnswer is { } end)
                            throw ScriptedMember.Refusal(end);
                    }
                }
                finally
                {
                    Interlocked.Increment(ref _closed);
                }
            });
}
