using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests the huge durations that people write to mean "forever". .NET's timers accept at most 49 days.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class LongSessionTests(Members members)
{
    [Theory]
    [InlineData(365)]
    [InlineData(100_000)]
    public async Task Session_OfYears_LivesUntilItIsClosed(int days)
    {
        using var client = members.Connect(Members.Ours);
        var session = await Session.OpenAsync(client, TimeSpan.FromDays(days));
        session.TimeToLive.Should().Be(TimeSpan.FromDays(days));
        using var ended = new CancellationTokenSource();
        await using var renewals = client
            .Lease.KeepAliveAsync(session.Lease.Value, ended.Token)
            .GetAsyncEnumerator(ended.Token);
        (await renewals.MoveNextAsync()).Should().BeTrue();
        var next = renewals.MoveNextAsync().AsTask();
        await session.DisposeAsync();
        (await session.Ended).Should().Be(SessionEnd.Closed);
        await ended.CancelAsync();
        // The next renewal was still pending, because it is due only after a third of the TTL.
        await Awaiting(() => next).Should().ThrowAsync<OperationCanceledException>();
    }

    [Theory]
    [InlineData(Members.Ours)]
    [InlineData(Members.Etcd)]
    public async Task InfiniteTime_IsTheLongestLease_ButASessionStillEndsWithItsProcess(string which)
    {
        using var client = members.Connect(which);
        var lease = await client.Lease.GrantAsync(Timeout.InfiniteTimeSpan);
        (await client.Lease.TimeToLiveAsync(lease)).Should().BeGreaterThan(TimeSpan.FromDays(100_000));
        await client.Lease.RevokeAsync(lease);
        await using var session = await client.OpenSessionAsync(Timeout.InfiniteTimeSpan);
        session.TimeToLive.Should().BeLessThan(TimeSpan.FromMinutes(1));
    }

    public static TheoryData<TimeSpan> Times =>
        [TimeSpan.FromDays(1), TimeSpan.FromDays(365), TimeSpan.MaxValue, Timeout.InfiniteTimeSpan];

    [Theory]
    [MemberData(nameof(Times))]
    public async Task Client_WhoseTimesAreAllLong_IsAnswered(TimeSpan time)
    {
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [members[Members.Ours].Endpoint],
                CallTimeout = time,
                ConnectTimeout = time,
                KeepAliveTime = time,
                KeepAliveTimeout = time,
                ResumePause = time,
            }
        );
        await client.Kv.PutAsync("long", "1").WaitAsync(Timeouts.Usual);
        var lease = await client.Lease.GrantAsync(TimeSpan.FromMinutes(1));
        (await client.Lease.KeepAliveOnceAsync(lease.Value)).TTL.Should().Be(60);
    }
}
