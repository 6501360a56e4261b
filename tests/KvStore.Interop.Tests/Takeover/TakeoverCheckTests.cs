using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;

namespace KvStore.Interop.Tests;

/// <summary>Tests `takeover check --data-dir` while etcd writes to that directory.</summary>
[Trait("Tier", "e2e")]
public sealed class TakeoverCheckTests
{
    /// <summary>etcd takes a snapshot and reuses pages of its database many times during each check.</summary>
    [Fact]
    public async Task BusyEtcd_Passes()
    {
        using var cluster = await StartAsync(1, static _ => ["--snapshot-count=10", "--backend-batch-interval=5ms"]);
        using var client = cluster.Client("writer", cluster.Members);
        for (var i = 0; i < 20; i++)
            await client.Kv.PutAsync(
                new PutRequest
                {
                    Key = ByteString.CopyFromUtf8("large"),
                    Value = ByteString.CopyFrom(new byte[1_000_000]),
                }
            );
        await using var load = new TakeoverLoad(client);
        await load.StartAsync();
        for (var i = 0; i < 4; i++)
            (await RunAsync(Checkout.Ctl, "takeover", "check", "--data-dir", cluster.PathOf("m1")))
                .Should()
                .EndWith("this directory can be taken over\n");
    }
}
