using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests calls that wait for a leader that never answers. No timeout fires here, so a call can finish only when the
/// member learns of the next leader.
/// </summary>
public sealed class ReplacedLeaderTests : IAsyncLifetime
{
    private static readonly MemberId _frozen = new(0xB);
    private static readonly MemberId _successor = new(0xC);

    private readonly TaskCompletionSource<CancellationToken> _askedFrozen = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );
    private readonly TaskCompletionSource<ReadOnlyMemory<byte>> _answerOfFrozen = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync(new ApiOptions { Time = TimeProvider.System, ElectionTicks = 10_000 });
        _host.Peers.AnswerLater = (to, method, ending) =>
        {
            if (to == _successor)
                return AnswerOfSuccessorAsync(method);
            _askedFrozen.SetResult(ending);
            return _answerOfFrozen.Task;
        };
    }

    public async ValueTask DisposeAsync()
    {
        _answerOfFrozen.TrySetCanceled();
        _host.Member.Release();
        await _host.DisposeAsync();
    }

    public static TheoryData<string> Calls => ["renew", "time to live", "progress", "promote"];

    [Theory]
    [MemberData(nameof(Calls))]
    public async Task Call_ForwardedToAFrozenLeader_GoesToItsSuccessor(string name)
    {
        Follow(_frozen);
        var call = CallAsync(name);
        var forwarded = await _askedFrozen.Task.WaitAsync(Timeouts.Shortest);

        Follow(_successor);

        (await call.WaitAsync(Timeouts.Shortest)).Should().Be(42);
        forwarded.IsCancellationRequested.Should().BeTrue();
    }

    [Theory]
    [MemberData(nameof(Calls))]
    public async Task Call_WaitingForThisMemberAsLeader_GoesToItsSuccessor(string name)
    {
        _host.Member.HoldsReplies = true;
        var call = CallAsync(name);
        await UntilHeldAsync();

        Follow(_successor);

        (await call.WaitAsync(Timeouts.Shortest)).Should().Be(42);
    }

    [Theory]
    [InlineData("lease/keepalive")]
    [InlineData("lease/keepalives")]
    [InlineData("lease/timetolive")]
    [InlineData("member/progress")]
    public async Task PeerCall_WaitingForThisMemberAsLeader_IsRefusedWhenItIsReplaced(string method)
    {
        _host.Member.HoldsReplies = true;
        var call = _host.Services.PeerCalls.AnswerAsync(method, default).AsTask();

        Follow(_successor);

        (await Awaiting(() => call.WaitAsync(Timeouts.Shortest)).Should().ThrowExactlyAsync<GrpcException>())
            .Which.Status.ToString()
            .Should()
            .Be("Unavailable: etcdserver: leader changed");
    }

    [Fact]
    public async Task Promotion_ThatTheFormerLeaderHadProposed_Succeeds()
    {
        var learner = new StateMachine.Member
        {
            Id = new MemberId(0xD),
            Name = "d",
            PeerUrls = ["http://d:2380"],
            ClientUrls = [],
            IsLearner = true,
        };
        _host.Member.Status = _host.Member.Status with { Members = [learner] };
        Follow(_frozen);
        var call = _host.CallAsync<MemberPromoteResponse>(
            "Cluster/MemberPromote",
            new MemberPromoteRequest { ID = 0xD }
        );
        await _askedFrozen.Task.WaitAsync(Timeouts.Shortest);

        _host.Peers.AnswerLater = static (_, _, _) =>
            throw new GrpcException(StatusCode.FailedPrecondition, EtcdErrors.MemberNotLearner.Text);
        _host.Member.Status = _host.Member.Status with { Members = [learner with { IsLearner = false }] };
        Follow(_successor);

        (await call.WaitAsync(Timeouts.Shortest)).Members.Should().ContainSingle().Which.IsLearner.Should().BeFalse();
        (await _host.RefusalAsync("Cluster/MemberPromote", new MemberPromoteRequest { ID = 0xD }))
            .Should()
            .EndWith(EtcdErrors.MemberNotLearner.Text);
    }

    private void Follow(MemberId leader) =>
        _host.Member.Status = _host.Member.Status with
        {
            Role = NodeRole.Follower,
            Leader = leader,
            Term = new Term(_host.Member.Status.Term.Value + 1),
        };

    private Task UntilHeldAsync() =>
        Until.TrueAsync(() => _host.Member.HeldReplies != 0, Timeouts.Shortest, interval: TimeSpan.FromMilliseconds(1));

    /// <summary>
    /// Makes the named call, and returns a field of the response that shows whether the new leader answered.
    /// </summary>
    private async Task<long> CallAsync(string name) =>
        name switch
        {
            "renew" => (
                await _host.CallAsync<LeaseKeepAliveResponse>(
                    "Lease/LeaseKeepAlive",
                    new LeaseKeepAliveRequest { ID = 5 }
                )
            ).TTL,
            "time to live" => (
                await _host.CallAsync<LeaseTimeToLiveResponse>(
                    "Lease/LeaseTimeToLive",
                    new LeaseTimeToLiveRequest { ID = 5 }
                )
            ).TTL,
            "progress" => (long)
                (
                    await _host.CallAsync<ProgressResponse>(
                        $"/{Membership.Descriptor.FullName}/Progress",
                        new ProgressRequest()
                    )
                ).LastIndex,
            _ => (long)
                (
                    await _host.CallAsync<MemberPromoteResponse>(
                        "Cluster/MemberPromote",
                        new MemberPromoteRequest { ID = 0xD }
                    )
                )
                    .Members[0]
                    .ID,
        };

    private static Task<ReadOnlyMemory<byte>> AnswerOfSuccessorAsync(string method)
    {
        IMessage answer = method switch
        {
            "lease/keepalive" => new LeaseKeepAliveResponse { ID = 5, TTL = 42 },
            "lease/timetolive" => new LeaseTimeToLiveResponse { ID = 5, TTL = 42 },
            "member/progress" => new ProgressResponse { LastIndex = 42 },
            _ => new MemberPromoteResponse { Members = { new Member { ID = 42 } } },
        };
        return Task.FromResult<ReadOnlyMemory<byte>>(answer.ToByteArray());
    }
}
