using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;
using KvStore.Testing;

namespace KvStore.Api.Tests;

public sealed class OverloadedLockTests
{
    private const string LockMethod = GrpcPaths.Lock;

    /// <summary>
    /// If the key of a departed waiter stayed, it would block the lock for as long as its lease is renewed.
    /// </summary>
    [Fact]
    public async Task Waiter_ThatLeavesWhileWritesAreRefused_IsRemovedFromTheQueue()
    {
        var options = new ApiOptions
        {
            Time = new FakeTimeProvider(),
            WindowFloorBytes = 0,
            Memory = new() { QueueBytesMax = 1 << 20 },
        };
        var calls = new PendingCalls(options);
        await using var host = await ApiHost.ServeAsync(new InstantNode(calls), calls, options);
        using var events = await KeyEvents.OfAsync(host, "door/");
        await host.CallAsync<LockResponse>(LockMethod, await RequestAsync(host, lease: 1));
        (await events.NextAsync()).Should().Be("PUT door/1");
        using var leaving = new CancellationTokenSource();
        var request = await RequestAsync(host, lease: 2);
        var readsBefore = host.Member.Reads;
        var waiting = host.Channel.UnaryAsync(LockMethod, request.ToByteArray(), new CallOptions(), leaving.Token);
        (await events.NextAsync()).Should().Be("PUT door/2");

        await Until.TrueAsync(() => host.Member.Reads > readsBefore && calls.Count == 0);
        host.Member.HoldsReplies = true;
        var large = KvServiceTests.Put("k", new string('v', 1 << 20));
        var filling = host.CallAsync<PutResponse>("KV/Put", large);
        await Until.TrueAsync(() => host.Member.HeldReplies == 1);
        var refusal = await host.RefusalAsync("KV/Put", large);
        refusal.Should().Be(EtcdErrors.TooManyRequests.ToString());
        await leaving.CancelAsync();

        var removal = events.NextAsync();
        await Until.TrueAsync(() => removal.IsCompleted || calls.FailedCommands > 1);
        calls.FailedCommands.Should().Be(1, "only the put is refused");
        (await removal).Should().Be("DELETE door/2");
        host.Member.Release();
        await filling;
        await Awaiting(() => waiting).Should().ThrowExactlyAsync<GrpcException>();
    }

    private static async Task<LockRequest> RequestAsync(ApiHost host, long lease)
    {
        await host.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = lease, TTL = 100 });
        return new LockRequest { Name = ByteString.CopyFromUtf8("door"), Lease = lease };
    }
}
