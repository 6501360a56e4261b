using KvStore.Grpc;
using KvStore.Protocol.Lock;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Calls to two scripted members, of which one or both have no leader.</summary>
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

    private KvClient Connect(TimeProvider? time = null) =>
        new(
            new KvClientOptions
            {
                Endpoints = [.. _running.Select(static member => member.Endpoint)],
                Time = time ?? TimeProvider.System,
            }
        );
}
