using System.Threading.Channels;
using KvStore.Client;
using KvStore.Client.Extensions;
using KvStore.Grpc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Integrations.Tests;

public sealed class LeaderServiceTests : ApplicationFixture
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    private readonly Channel<Term> _terms = Channel.CreateUnbounded<Term>();

    [Fact]
    public async Task Stop_HandsOverOnlyAfterTheWorkHasEnded()
    {
        using var first = await StartAsync("first");
        var term = await NextTermAsync();
        using var second = await StartAsync("second");
        await UntilWrittenAsync("jobs/", 2);

        var stopped = first.StopAsync(default);
        await term.Cancelled.Task.WaitAsync(Patience);
        (await Client.LeaderAsync("jobs"))!.Value.ToString().Should().Be("first");
        _terms.Reader.Count.Should().Be(0);
        term.Work.SetCanceled();
        await stopped.WaitAsync(Patience);

        (await NextTermAsync()).Name.Should().Be("second");
        first.ExecuteTask!.IsFaulted.Should().BeFalse();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task LeaseExpiredOrKeyDeleted_CancelsTheWorkAndCampaignsAgain(bool expires)
    {
        using var service = await StartAsync("only");
        var term = await NextTermAsync();
        await term.Leadership.ProclaimAsync("another value");
        await (expires ? Server.AdvanceAsync(_hour) : Client.Kv.DeleteAsync(term.Leadership.Key));
        await term.Cancelled.Task.WaitAsync(Patience);
        term.Work.SetCanceled();
        (await NextTermAsync()).Leadership.Fence.Should().BeGreaterThan(term.Leadership.Fence);
    }

    [Fact]
    public async Task ShortOutage_KeepsTheLeader()
    {
        using var service = await StartAsync("only");
        var term = await NextTermAsync();
        await Server.RestartAsync();
        // A read comes first, because the client may not have noticed the broken connection yet, and it retries only
        // reads.
        await service.Kv.GetAsync(term.Leadership.Key);
        await term.Leadership.ProclaimAsync("still here");
        term.Cancelled.Task.IsCompleted.Should().BeFalse();
    }

    [Fact]
    public async Task LongOutage_CancelsTheWorkAndLeadsAgainAfterwards()
    {
        using var service = await StartAsync("only");
        var term = await NextTermAsync();
        await Server.StopAsync();
        await Server.AdvanceAsync(_hour);
        await term.Cancelled.Task.WaitAsync(Patience);

        await Server.RestartAsync();
        await Server.AdvanceAsync(2 * _hour);
        term.Work.SetCanceled();
        (await NextTermAsync()).Leadership.Fence.Should().BeGreaterThan(term.Leadership.Fence);
    }

    [Fact]
    public async Task Work_EndsOrFails_OnlyItsOwnErrorEndsTheService()
    {
        using var service = await StartAsync("only");
        (await NextTermAsync()).Work.SetResult();
        (await NextTermAsync()).Work.SetException(new GrpcException(StatusCode.Unavailable, "no leader"));
        await Client.Kv.CompactAsync((await Client.Kv.PutAsync("key", "value")).Revision);
        var compacted = await Awaiting(() => UntilWrittenAsync("key", 1)).Should().ThrowAsync<CompactedException>();
        (await NextTermAsync()).Work.SetException(compacted.Which);
        (await NextTermAsync()).Work.SetException(new FormatException());
        await Awaiting(() => service.ExecuteTask!.WaitAsync(Patience)).Should().ThrowAsync<FormatException>();
        (await Client.LeaderAsync("jobs")).Should().BeNull();
    }

    private async Task<Candidate> StartAsync(string name)
    {
        var instance = NewInstance(services =>
            services.AddKeyedKvClient(name, Client.Options with { Time = new SessionTime(Server.Clock) })
        );
        var candidate = new Candidate(instance.GetRequiredKeyedService<IKvClient>(name), name, _terms);
        await candidate.StartAsync(default);
        return candidate;
    }

    private Task<Term> NextTermAsync() => _terms.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private sealed record Term(string Name, ILeadership Leadership)
    {
        public TaskCompletionSource Cancelled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Work { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Candidate(IKvClient client, string name, ChannelWriter<Term> terms)
        : LeaderService(client, "jobs", NullLogger.Instance)
    {
        public IKvCalls Kv { get; } = client.Kv;

        protected override TimeSpan TimeToLive => _hour;

        protected override string Identity => name;

        protected override Task LeadAsync(ILeadership leadership, CancellationToken cancellationToken)
        {
            var term = new Term(name, leadership);
            cancellationToken.Register(term.Cancelled.SetResult);
            terms.TryWrite(term);
            return term.Work.Task;
        }
    }

    /// <summary>
    /// A clock that shows the real time plus the time that the test adds. Timers for lease renewals fire early, so that
    /// a session soon notices the added time. Timeouts are extended, so that a leader can resign on a busy machine.
    /// </summary>
    private sealed class SessionTime(TimeProvider added) : TimeProvider
    {
        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => (System.GetElapsedTime(0) + added.GetElapsedTime(0)).Ticks;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            System.CreateTimer(
                callback,
                state,
                IsOfRenewal(dueTime) ? Impatience
                    : state is CancellationTokenSource && dueTime > TimeSpan.Zero ? dueTime + Patience
                    : dueTime,
                period
            );

        /// <summary>
        /// A renewal is due after a third of the TTL. The first renewal is earlier, by the time that the grant took.
        /// </summary>
        private static bool IsOfRenewal(TimeSpan dueTime) => dueTime > _hour / 4 && dueTime <= _hour / 3;
    }
}
