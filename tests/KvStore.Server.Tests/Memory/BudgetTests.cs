using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests members with small memory budgets. Only the limit of the .NET heap is enforced here. <see
/// cref="ContainerTests"/> also limits the memory outside the heap.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class BudgetTests
{
    [Fact]
    public async Task HostileMix_EndsNoMember()
    {
        using var cluster = await StartAsync([128]);
        var mix = new HostileMix(cluster, scale: 1);
        await mix.FillAsync();

        await mix.RunAsync(seed: 1, atOnce: 6, rounds: 3, TimeSpan.FromSeconds(1.5));

        cluster.AssertAllLive();
        cluster.Members[0].Process.Errors.Should().Contain("not enough memory for all clients");
    }

    /// <summary>
    /// Clients write through a member with 1 GiB of memory. Its peer with 64 MiB must accept every replicated entry,
    /// and raise the NOSPACE alarm when the keys outgrow its memory.
    /// </summary>
    [Fact]
    public async Task KeysBeyondTheSmallestBudget_RaiseTheAlarm_AndCanAllBeDeleted()
    {
        using var cluster = await StartAsync([1024, 64]);
        var large = cluster.OpenChannel(0);
        var small = cluster.OpenChannel(1);

        var keys = await FillAsync(large, keyBytes: 500);

        keys.Should().BeInRange(5_000, 12_000);
        (await CallAsync(small, "Maintenance/Status", new StatusRequest(), StatusResponse.Parser))
            .Errors.Should()
            .Contain(KvStoreErrors.KeysBeyondMemory);
        (await CallAsync(large, "Maintenance/Status", new StatusRequest(), StatusResponse.Parser))
            .Errors.Should()
            .ContainSingle()
            .Which.Should()
            .Contain("NOSPACE");
        cluster.Members[1].Process.Errors.Should().Contain("the keys do not fit into this member's memory");
        foreach (var member in cluster.Members)
            await member.UntilLoggedAsync(
                "\"name\":\"m2\",\"hint\":\"the keys do not fit into the named member's memory"
            );
        await EmptyAsync(small, keys);
        cluster.AssertAllLive();
    }

    [Fact]
    public async Task DataOfALargerBudget_Opens_AndRangesBeyondTheHeapAreAnswered()
    {
        using var cluster = await StartAsync([1024]);
        var channel = cluster.OpenChannel(0);
        var value = Noise(1_000_000);
        for (var key = 10; key < 60; key++)
            await PutAsync(channel, $"k{key}", value);
        var whole = await RangeAsync(channel, All("k"));

        // Restart with a heap that is smaller than the log. After the kill, the member must replay the end of that log.
        await cluster.Members[0].KillAsync();
        cluster.Substitute(cluster.Members[0].With($"--memory-bytes={64 * Mebi}")).Start();
        await cluster.Members[0].UntilReadyAsync();

        channel = cluster.OpenChannel(0);
        var again = await RangeAsync(channel, All("k"));
        (again.Header.Revision, again.Count, again.More, again.Kvs.Equals(whole.Kvs))
            .Should()
            .Be((whole.Header.Revision, 50, false, true));
        var page = await RangeAsync(channel, new RangeRequest(All("k")) { Limit = 20, Revision = 31 });
        (page.Count, page.More, page.Kvs.SequenceEqual(whole.Kvs.Take(20))).Should().Be((30, true, true));
        var sorted = new RangeRequest(All("k")) { SortOrder = RangeRequest.Types.SortOrder.Descend };
        (await RangeAsync(channel, new RangeRequest(sorted) { Limit = 2 })).Kvs[0].Key.Should().Equal(Bytes("k59"));
        (await Assert.ThrowsAsync<GrpcException>(() => RangeAsync(channel, sorted)))
            .Status.Message.Should()
            .Be(KvStoreErrors.ResponseBeyondMemory.Text);
        cluster.AssertAllLive();
    }

    /// <summary>If each watcher kept its last event, these events together would exceed the heap.</summary>
    [Fact]
    public async Task IdleWatchers_KeepNoEvents()
    {
        using var cluster = await StartAsync([64]);
        var channel = cluster.OpenChannel(0);
        var value = Noise(1_000_000);
        var watches = new List<DuplexCall<WatchRequest, WatchResponse>>();

        for (var key = 0; key < 50; key++)
        {
            var revision = (await PutAsync(channel, $"k{key}", value)).Header.Revision;
            var watch = channel.Duplex<WatchRequest, WatchResponse>(FloodedMember.Watch, WatchResponse.Parser);
            watches.Add(watch);
            await watch.WriteAsync(
                new WatchRequest
                {
                    CreateRequest = new() { Key = Bytes($"k{key}"), StartRevision = revision },
                }
            );
            (await watch.MoveNextAsync() && await watch.MoveNextAsync()).Should().BeTrue();
            watch.Current.Events.Should().ContainSingle();
        }

        cluster.AssertAllLive();
        cluster.Members[0].Process.Errors.Should().NotContain("closed a connection");
        watches.ForEach(static watch => watch.Dispose());
    }

    /// <summary>The member's memory admits only two of these writes at a time.</summary>
    [Fact]
    public async Task LargeWrites_WaitForMemory()
    {
        using var cluster = await StartAsync([64]);
        var channel = cluster.OpenChannel(0);
        var value = Noise(500_000);
        await PutAsync(channel, "first", value);

        var puts = await Task.WhenAll(Enumerable.Range(0, 20).Select(key => PutAsync(channel, $"k{key}", value)));

        puts.Max(static put => put.Header.Revision).Should().Be(22);
    }

    /// <summary>Adds keys until a write is refused for lack of space, and returns their number.</summary>
    internal static async Task<long> FillAsync(GrpcChannel channel, int keyBytes)
    {
        // Pace the writes, because a peer with less memory may take a heartbeat interval to raise the NOSPACE alarm.
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(keyBytes / 20));
        for (var keys = 0; keys < 1_000_000 && await pace.WaitForNextTickAsync(); keys += 100)
        {
            var puts = Enumerable
                .Range(keys, 100)
                .Select(key => new RequestOp
                {
                    RequestPut = new() { Key = Bytes($"key/{key}".PadRight(keyBytes, '.')) },
                });
            try
            {
                await CallAsync(channel, "KV/Txn", new TxnRequest { Success = { puts } }, TxnResponse.Parser);
            }
            catch (GrpcException refused)
            {
                refused.Status.Message.Should().Be(EtcdErrors.NoSpace.Text);
                return keys;
            }
        }

        throw new InvalidOperationException("no write was refused");
    }

    /// <summary>
    /// Recovers from the NOSPACE alarm as the manual says: deletes the keys, compacts, and disarms the alarm.
    /// </summary>
    internal static async Task EmptyAsync(GrpcChannel channel, long keys)
    {
        var delete = new DeleteRangeRequest { Key = Bytes("key/"), RangeEnd = Bytes("key0") };
        var deleted = await CallAsync(channel, "KV/DeleteRange", delete, DeleteRangeResponse.Parser);
        deleted.Deleted.Should().Be(keys);
        await CompactAsync(channel, deleted.Header.Revision);
        await EventuallyAsync(async () =>
        {
            await DisarmAsync(channel);
            return await PutAsync(channel, "again", ByteString.Empty);
        });
    }
}
