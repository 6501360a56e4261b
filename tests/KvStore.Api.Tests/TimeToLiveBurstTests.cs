using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class TimeToLiveBurstTests
{
    [Fact]
    public async Task Queries_OnAFollower_AreAllAnswered_AndLeaveStreamsForRenewals()
    {
        const int Queries = 2 * CallQueues.LeaseQueriesMax;
        await using var host = await ApiHost.StartAsync(new ApiOptions { Time = new FakeTimeProvider() });
        host.Member.Status = host.Member.Status with { Leader = new MemberId(0xB), Role = NodeRole.Follower };
        var answer = new TaskCompletionSource<ReadOnlyMemory<byte>>(TaskCreationOptions.RunContinuationsAsynchronously);
        var forwarded = 0;
        host.Peers.AnswerLater = (_, method, _) =>
        {
            if (method == LeaderLeases.TimeToLiveMethod)
                Interlocked.Increment(ref forwarded);
            return answer.Task;
        };
        var counters = host.Services.Table.Counters.Single(static counters =>
            counters.Method.Name == "LeaseTimeToLive"
        );
        var request = new LeaseTimeToLiveRequest { ID = 1 };

        var calls = Enumerable
            .Range(0, Queries)
            .Select(_ => host.CallAsync<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", request))
            .ToList();
        await Until.TrueAsync(() => counters.Started == Queries);
        var forwardedAtOnce = Volatile.Read(ref forwarded);
        answer.SetResult(ReadOnlyMemory<byte>.Empty);
        await Task.WhenAll(calls);

        forwardedAtOnce.Should().BeLessThanOrEqualTo(CallQueues.LeaseQueriesMax);
        forwarded.Should().Be(Queries);
    }
}
