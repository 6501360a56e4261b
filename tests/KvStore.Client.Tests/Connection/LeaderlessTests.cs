using System.Net;
using KvStore.Grpc;
using KvStore.Protocol.Lock;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests a client of two fake members, of which one or both have no leader.</summary>
public sealed class LeaderlessTests : IAsyncLifetime
{
    private readonly LeaderScript _cutOff = new();
    private readonly LeaderScript _sound = new() { HasLeader = true };
    private ScriptedMember[] _running = [];

    public async ValueTask InitializeAsync() =>
        _running = [await ScriptedMember.StartAsync(_cutOff.Script), await ScriptedMember.StartAsync(_sound.Script)];

    public async ValueTask DisposeAsync()
    {
        foreach (var member in _running)
            await member.DisposeAsync();
    }

    [Theory]
    [InlineData("etcdserver: no leader")]
    [InlineData("kvstore: this member has stopped serving: its disk is full")]
    public async Task Writes_LeaveTheMember_AreAppliedOnce_AndComeBack(string refusal)
    {
        _cutOff.Refusal = new GrpcStatus(StatusCode.Unavailable, refusal);
        using var client = Connect();
        var puts = 0;
        await Until.TrueAsync(async () =>
        {
            await client.Kv.PutAsync("key", "value");
            return ++puts >= 20 && _cutOff.Refused > 0;
        });
        (_sound.Served, _cutOff.Served).Should().Be((puts, 0));

        _cutOff.HasLeader = true;
        await Until.TrueAsync(async () =>
        {
            await client.Kv.PutAsync("key", "value");
            return _cutOff.Served > 0;
        });
    }

    [Fact]
    public async Task Renewals_LeaveTheMember()
    {
        using var client = Connect();
        await Until.TrueAsync(async () =>
        {
            await client.Lease.KeepAliveOnceAsync(1);
            return _cutOff.Renewals > 0;
        });
        _cutOff.Served.Should().Be(0);
    }

    [Fact]
    public async Task Logins_LeaveTheMember()
    {
        var options = new KvClientOptions
        {
            Endpoints = [.. _running.Select(static member => member.Endpoint)],
            User = "ada",
            Password = "secret",
        };
        await Until.TrueAsync(async () =>
        {
            using var client = new KvClient(options);
            await client.Kv.PutAsync("key", "value");
            return _cutOff.Logins > 0;
        });
        _cutOff.Served.Should().Be(0);
    }

    [Fact]
    public async Task Member_ThatRefused_GetsNoCallForASecond()
    {
        using var client = Connect(new SkippedPauses());
        await Until.TrueAsync(async () =>
        {
            await client.Kv.PutAsync("key", "value");
            return _cutOff.Refused > 0;
        });
        var refused = _cutOff.Refused;
        for (var i = 0; i < 10; i++)
            await client.Kv.PutAsync("key", "value");
        _cutOff.Refused.Should().Be(refused);
    }

    [Fact]
    public async Task Write_WithoutAnyLeader_IsRetriedUntilItsTimeout()
    {
        _sound.HasLeader = false;
        using var client = Connect(new SkippedPauses());
        var failed = await Awaiting(() => client.Kv.PutAsync("key", "value"))
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        failed.WithMessage("*no leader*").Which.Code.Should().Be(StatusCode.DeadlineExceeded);
        (_sound.Served, _cutOff.Served).Should().Be((0, 0));
    }

    [Fact]
    public async Task Write_WithAnUnknownOutcome_IsNotSentToTheOtherMember()
    {
        _cutOff.HasLeader = true;
        _sound.Failure = _cutOff.Failure = new GrpcStatus(StatusCode.Unavailable, "etcdserver: request timed out");
        using var client = Connect();
        await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>();
        (_sound.Served + _cutOff.Served).Should().Be(1);
    }

    [Fact]
    public async Task SerializableRead_WithoutAnyLeader_IsAnswered()
    {
        _sound.HasLeader = false;
        using var client = Connect();
        await client.Kv.GetAsync("key", new ReadOptions { IsSerializable = true });
        (_sound.Served + _cutOff.Served).Should().Be(1);
    }

    [Fact]
    public async Task Transaction_WithOnlyConditions_IsNotAnsweredFromStaleData()
    {
        using var client = Connect();
        await Until.TrueAsync(async () =>
        {
            await client.Kv.Transaction().If(Condition.Missing("key")).CommitAsync();
            return _cutOff.Refused + _cutOff.Served > 0;
        });
        _cutOff.Served.Should().Be(0);
    }

    [Fact]
    public async Task Read_ThatAMemberHolds_MovesWhenThatMemberLosesItsLeader()
    {
        _cutOff.HasLeader = true;
        _cutOff.HoldsReads = true;
        using var client = Connect();
        List<Task> reads = [];
        await Until.TrueAsync(() =>
        {
            reads.Add(client.Kv.GetAsync("key"));
            return _cutOff.Served > 0;
        });

        _cutOff.HasLeader = false;

        await Awaiting(() => Task.WhenAll(reads)).Should().NotThrowAsync();
    }

    [Fact]
    public async Task LockAtAMember_AvoidsOneWithoutALeader_ButIsNeverSentTwice()
    {
        using var client = Connect();
        var locks = 0;
        await Until.TrueAsync(async () =>
        {
            await client.Lock.LockAsync(new LockRequest());
            locks++;
            return _cutOff.Refused > 0;
        });
        (_sound.Served, _cutOff.Served).Should().Be((locks, 0));

        _sound.Failure = LeaderScript.NoLeader;
        await Awaiting(() => client.Lock.LockAsync(new LockRequest())).Should().ThrowExactlyAsync<GrpcException>();
        _sound.Served.Should().Be(locks + 1);
    }

    [Theory]
    [InlineData(StatusCode.Unavailable, "etcdserver: no leader")]
    [InlineData(StatusCode.Unavailable, "kvstore: this member has stopped serving: its disk is full")]
    [InlineData(StatusCode.FailedPrecondition, "etcdserver: rpc not supported for learner")]
    public async Task Write_BehindABalancer_LeavesTheMember_AndIsAppliedOnce(StatusCode code, string refusal)
    {
        _cutOff.Refusal = new GrpcStatus(code, refusal);
        await using var balancer = Balancer();
        using var client = new KvClient(balancer.Endpoint);

        // On a busy machine, the first put may fail before the client has found the healthy member.
        var puts = 0;
        await Until.TrueAsync(async () =>
        {
            Task put = client.Kv.PutAsync("key", "value");
            await put.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
            );
            puts += put.IsCompletedSuccessfully ? 1 : 0;
            return _sound.Served > 0;
        });

        (_sound.Served + _cutOff.Served).Should().Be(puts);
    }

    [Fact]
    public async Task Read_ThatAMemberBehindABalancerHolds_Moves()
    {
        _cutOff.HasLeader = true;
        _cutOff.HoldsReads = true;
        await using var balancer = Balancer();
        using var client = new KvClient(balancer.Endpoint);
        var read = client.Kv.GetAsync("key");
        await Until.TrueAsync(() => _cutOff.Served > 0);

        _cutOff.HasLeader = false;

        await read;
        _sound.Served.Should().Be(1);
    }

    /// <summary>
    /// The member rejects the first attempt up front for lack of a leader. It accepts the second attempt, which then
    /// fails with "no leader". That write may have taken effect, so the client must not retry it.
    /// </summary>
    [Fact]
    public async Task Write_AtTheOnlyMember_WaitsThere_AndIsThenNotRepeated()
    {
        _cutOff.Failure = LeaderScript.NoLeader;
        using var client = new KvClient(_running[0].Endpoint);

        var failed = await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowAsync<GrpcException>();

        failed.Which.Status.Should().Be(LeaderScript.NoLeader);
        _cutOff.Served.Should().Be(1);
    }

    /// <summary>
    /// Returns a load balancer that sends the first two connections to the member without a leader, and later
    /// connections to the healthy member.
    /// </summary>
    private FaultyLink Balancer() =>
        new(memberPort: 0)
        {
            Balance = number => IPEndPoint.Parse(new Uri(_running[number <= 2 ? 0 : 1].Endpoint).Authority),
        };

    private KvClient Connect(TimeProvider? time = null) =>
        new(
            new KvClientOptions
            {
                Endpoints = [.. _running.Select(static member => member.Endpoint)],
                Time = time ?? TimeProvider.System,
            }
        );
}
