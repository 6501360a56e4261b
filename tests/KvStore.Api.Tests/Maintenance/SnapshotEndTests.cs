using KvStore.Grpc.Testing;
using KvStore.Platform;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Api.Tests;

public sealed class SnapshotEndTests
{
    private const int Transactions = 100;
    private const int PutsOfEach = 128;

    /// <summary>
    /// As in etcd, a stopping server finishes sending a snapshot. A member first copies its store and reads that whole
    /// copy before it sends anything. A stop during that read must not cut the stream short.
    /// </summary>
    [Fact]
    public async Task Snapshot_ServerStopsWhileItsCopyIsRead_IsSentToItsEnd()
    {
        var options = new ApiOptions { Time = TimeProvider.System, TickInterval = TimeSpan.FromMilliseconds(10) };
        var calls = new PendingCalls(options);
        var node = new SingleNode(calls);
        await using var host = await ApiHost.ServeAsync(node, calls, options);
        for (var i = 0; i < Transactions; i++)
        {
            var txn = new TxnRequest();
            txn.Success.Add(
                Enumerable
                    .Range(0, PutsOfEach)
                    .Select(j => new RequestOp { RequestPut = KvServiceTests.Put($"{i}/{j}", "v") })
            );
            await host.CallAsync<TxnResponse>("KV/Txn", txn);
        }

        var stopped = Task.CompletedTask;
        // Stops the server at the moment when it opens the copy of the store that it made for the snapshot.
        node.Stores.BeforeCall = call => stopped = call == StoreCall.Open ? Task.Run(host.Stop) : stopped;
        using var stream = host.Channel.ServerStreaming(
            ApiHost.Path("Maintenance/Snapshot"),
            new SnapshotRequest(),
            SnapshotResponse.Parser
        );
        var left = ulong.MaxValue;
        while (await stream.MoveNextAsync())
            left = stream.Current.RemainingBytes;
        await stopped;
        left.Should().Be(0UL);
    }

    [Fact]
    public async Task Snapshot_WhoseCopyFails_IsReportedWithTheCause()
    {
        var log = new RecordingLogger();
        var options = new ApiOptions
        {
            Time = TimeProvider.System,
            TickInterval = TimeSpan.FromMilliseconds(10),
            Logger = log,
        };
        var calls = new PendingCalls(options);
        var node = new SingleNode(calls);
        await using var host = await ApiHost.ServeAsync(node, calls, options);
        await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        node.Stores.BeforeCall = static call =>
        {
            if (call == StoreCall.Open)
                throw new StorageException(StorageFailure.Io, "a bad sector");
        };

        await host.RefusalAsync("Maintenance/Snapshot", new SnapshotRequest());

        var failed = log.With("failed to send database snapshot to client").Should().ContainSingle().Subject;
        failed["error"].As<string>().Should().Contain("a bad sector");
    }
}
