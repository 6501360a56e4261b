using System.Net;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Once a request may have taken effect, it must not fail with a status code that means "not applied" (R16 in
/// failures.md).
/// </summary>
public sealed class UnknownOutcomeTests
{
    private const int LargeBytes = 1 << 20;

    private static readonly ByteString _large = ByteString.CopyFromUtf8("large");

    [Fact]
    public async Task Write_WhileUnreadResponsesFillTheMemory_IsAppliedAndUnavailable()
    {
        var options = new ApiOptions { Time = new FakeTimeProvider() };
        var calls = new PendingCalls(options);
        var budget = new SharedBudget(5 * LargeBytes, options.Time);
        await using var host = await ApiHost.ServeAsync(new SingleNode(calls), calls, options, answers: budget);
        await host.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = _large, Value = ByteString.CopyFrom(new byte[LargeBytes]) }
        );
        (await host.CallAsync<TxnResponse>("KV/Txn", WriteAndRead(4))).Responses.Should().HaveCount(5);
        await Until.TrueAsync(() => budget.HeldBytes == 0);

        using var unread = await Http2Wire.ConnectAsync(host.Http.BaseAddress!.Port);
        await unread.SendAsync(Http2Wire.Hello);
        await unread.SendAsync(Http2Wire.Call(1, ApiHost.Path("KV/Txn"), WriteAndRead(4).ToByteArray()));
        await unread.UntilAsync(Http2Frame.Data);

        (await host.RefusalAsync("KV/Txn", WriteAndRead(4)))
            .Should()
            .Be(KvStoreErrors.AppliedWithoutResponse.ToString());
        (await host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("w") }))
            .Kvs.Single()
            .Version.Should()
            .Be(3);
    }

    [Fact]
    public async Task Failure_AfterTheProposal_IsUnavailable()
    {
        // Beside a busy pool, another thread would propose the put in a group, and the call would time out instead.
        var options = new ApiOptions { Time = TimeProvider.System, WaitingWork = static () => 0 };
        await using var host = await ApiHost.StartAsync(options);
        host.Member.AtNextProposal = static () => throw new InsufficientMemoryException();
        (await host.RefusalAsync("KV/Put", KvServiceTests.Put("k", "v")))
            .Should()
            .Be(GrpcCall.OutcomeUnknown.ToString());

        host.Member.BeforeNextView = static () => throw new InsufficientMemoryException();
        (await host.RefusalAsync("KV/Range", new RangeRequest { Key = _large }))
            .Should()
            .StartWith("ResourceExhausted");
    }

    [Fact]
    public async Task Response_ThatTheGatewayCannotConvert_IsUnavailable()
    {
        var options = new ApiOptions { Time = new FakeTimeProvider() };
        var calls = new PendingCalls(options);
        await using var host = await ApiHost.ServeAsync(new InstantNode(new DamagingReplies(calls)), calls, options);
        using var put = new StringContent("""{"key":"aw=="}""");
        using var response = await host.Http.PostAsync(new Uri("/v3/kv/put", UriKind.Relative), put);
        response.StatusCode.Should().Be(HttpStatusCode.ServiceUnavailable);
        (await response.Content.ReadAsStringAsync()).Should().Contain(GrpcCall.OutcomeUnknown.Message);
    }

    [Fact]
    public async Task Promotion_WhoseFirstReplyIsLost_IsNotRefused()
    {
        await using var host = await ApiHost.StartAsync();
        var learner = host.Member.Status.Members.Single() with { Id = new MemberId(0xC), IsLearner = true };
        host.Member.Status = host.Member.Status with
        {
            Role = NodeRole.Follower,
            Leader = new MemberId(0xB),
            Members = [learner],
        };
        var errors = new Queue<EtcdError>([
            EtcdErrors.Stopped,
            EtcdErrors.MemberNotLearner,
            EtcdErrors.MemberNotLearner,
        ]);
        host.Peers.Answer = (_, _, _) => throw new GrpcException(errors.Dequeue().ToStatus());
        var promote = new MemberPromoteRequest { ID = 0xC };
        (await host.CallAsync<MemberPromoteResponse>("Cluster/MemberPromote", promote))
            .Members.Should()
            .ContainSingle();
        (await host.RefusalAsync("Cluster/MemberPromote", promote)).Should().Be(EtcdErrors.MemberNotLearner.ToString());
    }

    private static TxnRequest WriteAndRead(int reads) =>
        new()
        {
            Success =
            {
                new RequestOp { RequestPut = KvServiceTests.Put("w", "") },
                Enumerable.Repeat(new RequestOp { RequestRange = new RangeRequest { Key = _large } }, reads),
            },
        };

    /// <summary>
    /// Corrupts every reply that the node passes to the gRPC service. The service then fails while it parses the reply,
    /// as it would if it ran out of memory there.
    /// </summary>
    private sealed class DamagingReplies(PendingCalls calls) : Platform.IReplies<Reply>
    {
        public void Complete(RequestId request, in Reply reply) =>
            calls.Complete(request, reply with { Body = new byte[] { 0x12, 0x7f } });

        public void Prolong(RequestId request) => calls.Prolong(request);
    }
}
