using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api.Tests;

public sealed class LongLeaseAnswerTests
{
    [Fact]
    public async Task ListsOfManyLeases_AreBuiltOneAtATime()
    {
        await using var host = await ApiHost.StartAsync();
        for (var id = 1; id <= 3000; id++)
            host.Member.Apply(CommandKind.LeaseGrant, new LeaseGrantRequest { ID = id, TTL = 3600 });
        host.Member.HoldsReplies = true;

        var lists = Enumerable.Range(0, 20).Select(_ => host.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest())).ToArray();
        // These follow the lists on their connection.
        for (var reads = 0; reads < 20 || host.Member.HeldReplies == 0; reads++)
            await host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = KvServiceTests.Put("a", "").Key, Serializable = true });

        host.Member.HeldReplies.Should().Be(1);
        host.Member.Release();
        await Task.WhenAll(lists);
    }
}
