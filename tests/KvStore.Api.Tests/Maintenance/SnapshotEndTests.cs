using KvStore.Grpc;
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
    /// As in etcd, a stopping server finishes sending a snapshot. A member first copies its store and lays the file
    /// out before it sends anything. A stop during that work must not cut the stream short.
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

    /// <summary>The second snapshot fails before its first piece, so its layout comes from the values.</summary>
    [Fact]
    public async Task Snapshot_ThatMeetsDamageHalfway_Fails_AndTheNextOneDoesNotTrustTheKeyTable()
    {
        var options = new ApiOptions { Time = TimeProvider.System, TickInterval = TimeSpan.FromMilliseconds(10) };
        var calls = new PendingCalls(options);
        var node = new SingleNode(calls);
        await using var host = await ApiHost.ServeAsync(node, calls, options);
        for (var i = 0; i < 20; i++)
            await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put($"{i}", new string('v', 100_000)));
        var revision20 = Convert.FromHexString("5200000000000000140000000000000000");
        node.Provider.Damage("data/member/snap/db-0", new SimulatedDamage(DamageKind.Block, revision20));

        (await PiecesBeforeDamageAsync(host)).Should().BePositive();
        (await PiecesBeforeDamageAsync(host)).Should().Be(0);
        await host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
    }

    private static async Task<int> PiecesBeforeDamageAsync(ApiHost host)
    {
        using var stream = host.Channel.ServerStreaming(
            ApiHost.Path("Maintenance/Snapshot"),
            new SnapshotRequest(),
            SnapshotResponse.Parser
        );
        var pieces = 0;
        var reading = async () =>
        {
            while (await stream.MoveNextAsync())
                pieces++;
        };
        await reading.Should().ThrowExactlyAsync<GrpcException>().WithMessage($"*{SimulatedDamage.Text}*");
        return pieces;
    }
}
