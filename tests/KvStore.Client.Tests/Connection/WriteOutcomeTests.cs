using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// A failed write that may have taken effect must report Unavailable or DeadlineExceeded. Every other status code
/// promises that the write changed nothing.
/// </summary>
public sealed class WriteOutcomeTests
{
    [Theory]
    [InlineData(StatusCode.Internal, "stream terminated by RST_STREAM", false)]
    [InlineData(StatusCode.Canceled, "etcdserver: request canceled", false)]
    [InlineData(StatusCode.Aborted, "of a proxy", false)]
    [InlineData(StatusCode.Unknown, "etcdserver: request timed out", false)]
    [InlineData(StatusCode.Unknown, "context deadline exceeded", false)]
    [InlineData(StatusCode.ResourceExhausted, "grpc: trying to send message larger than max (9 vs. 7)", false)]
    [InlineData(StatusCode.ResourceExhausted, "grpc: received message larger than max (900 vs. 7)", false)]
    [InlineData(StatusCode.ResourceExhausted, "grpc: received message larger than max (12 vs. 7)", true)]
    [InlineData(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded", true)]
    [InlineData(StatusCode.ResourceExhausted, GrpcTexts.OutOfMemory, true)]
    [InlineData(StatusCode.Unknown, "etcdserver: too many requests", true)]
    [InlineData(StatusCode.DataLoss, "etcdserver: corrupt cluster", true)]
    [InlineData(StatusCode.PermissionDenied, "etcdserver: permission denied", true)]
    public async Task Status_KeepsItsCodeOnlyIfItProvesARefusal(StatusCode code, string text, bool isRefusal)
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Put, (_, _) => throw ScriptedMember.Refusal(new GrpcStatus(code, text)))
        );
        using var client = new KvClient(member.Endpoint);
        var failed = (
            await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (failed.Status, failed.NeverSent)
            .Should()
            .Be((new GrpcStatus(isRefusal ? code : StatusCode.Unavailable, text), false));
    }

    [Fact]
    public async Task LimitsOfTheClient_RefuseARequest_ButNotAnAnswer()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Unary(ScriptedMember.Put, (_, _) =>
                new PutResponse { PrevKv = new() { Value = ByteString.CopyFrom(new byte[200]) } }
            )
        );
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                SendBytesMax = 100,
                ReceiveBytesMax = 100,
            }
        );
        (await Awaiting(() => client.Kv.PutAsync("key", new byte[200])).Should().ThrowAsync<GrpcException>())
            .Which.Code.Should()
            .Be(StatusCode.ResourceExhausted);
        (await Awaiting(() => client.Kv.PutAsync("key", "value")).Should().ThrowAsync<GrpcException>())
            .Which.Code.Should()
            .Be(StatusCode.Unavailable);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Grant_OfAnIdThatExists_TakesThatLeaseOnlyAfterAnAttemptInDoubt(bool isInDoubt)
    {
        var asked = new List<long>();
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Grant, (request, _) =>
                {
                    asked.Add(request.ID);
                    if (request.ID != asked[0])
                        return new LeaseGrantResponse { ID = request.ID, TTL = 60 };
                    throw ScriptedMember.Refusal(
                        isInDoubt && asked.Count == 1
                            ? new GrpcStatus(StatusCode.Unavailable, "etcdserver: request timed out")
                            : new GrpcStatus(StatusCode.FailedPrecondition, "etcdserver: lease already exists")
                    );
                })
                .Duplex(ScriptedMember.KeepAlive, async (requests, responses, call) =>
                {
                    await requests.MoveNext(call.CancellationToken);
                    await responses.WriteAsync(new LeaseKeepAliveResponse { ID = requests.Current.ID, TTL = 60 });
                })
        );
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                SilenceTimeout = null,
                CallTimeout = Timeouts.Usual,
            }
        );
        var lease = await client.Lease.GrantAsync(TimeSpan.FromMinutes(1));
        (lease.Value == asked[0]).Should().Be(isInDoubt);
    }

    [Fact]
    public async Task Grant_RefusedAfterAnAttemptInDoubt_IsUnknown_AndItsLeaseIsRevoked()
    {
        var granted = new List<long>();
        var revoked = new TaskCompletionSource<long>();
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Grant, (request, _) =>
                {
                    granted.Add(request.ID);
                    throw ScriptedMember.Refusal(
                        granted.Count == 1
                            ? new GrpcStatus(StatusCode.Unavailable, "etcdserver: request timed out")
                            : new GrpcStatus(StatusCode.PermissionDenied, "etcdserver: permission denied")
                    );
                })
                .Unary(ScriptedMember.Revoke, (request, _) =>
                {
                    revoked.TrySetResult(request.ID);
                    return new LeaseRevokeResponse();
                })
        );
        using var client = new KvClient(member.Endpoint);
        var failed = await Awaiting(() => client.Lease.GrantAsync(TimeSpan.FromDays(30)))
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        failed.Which.Code.Should().Be(StatusCode.Unavailable);
        granted.Should().AllBeEquivalentTo(await revoked.Task.WaitAsync(Timeouts.Usual));
    }
}
