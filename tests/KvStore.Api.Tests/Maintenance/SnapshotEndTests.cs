using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Api.Tests;

public sealed class SnapshotEndTests
{
    private const int Transactions = 100;
    private const int PutsOfEach = 128;

    /// <summary>
    /// As by etcd. A member reads its copy through once before it sends the first piece; stopped meanwhile, it once
    /// ended the stream as if that was all.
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
        // Its copy is opened to be read.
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
}
