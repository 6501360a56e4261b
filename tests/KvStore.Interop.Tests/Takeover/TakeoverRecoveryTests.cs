using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;

namespace KvStore.Interop.Tests;

/// <summary>
/// Tests `kvctl member recover` and `kvctl snapshot restore` on a data directory that KvStore has taken over from etcd,
/// and that still has etcd's files.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class TakeoverRecoveryTests
{
    [Theory]
    [InlineData("recover", false)]
    [InlineData("recover", true)]
    [InlineData("restore", false)]
    public async Task Replacement_HasWhatKvStoreWrote_AndKeepsEtcdsFilesWithTheOldData(string command, bool hasOwnLog)
    {
        string[] LogFlag(string data) => hasOwnLog ? ["--wal-dir", data + "-log"] : [];
        using var cluster = await StartAsync(2, LogFlag);
        var member = cluster.Members[0];
        var data = cluster.PathOf("m1");
        var backup = cluster.PathOf("backup.db");
        using var client = cluster.Client(user: null, member);
        await client.Kv.PutAsync(TakeoverLoad.Put("of etcd"));
        await KillAllAsync(cluster);
        await cluster.StartAllAsync(Checkout.Server);
        await client.Kv.PutAsync(TakeoverLoad.Put("of kvstore"));
        await RunAsync(
            Checkout.Ctl,
            [.. cluster.Access, "--endpoints", "https://" + member.Endpoint, "snapshot", "save", backup]
        );
        await KillAllAsync(cluster);

        var peer = FlagOf(member, "--listen-peer-urls");
        string[] words =
            command == "recover"
                ? ["member", "recover"]
                :
                [
                    "snapshot",
                    "restore",
                    backup,
                    "--replace",
                    "--name",
                    "m1",
                    "--initial-cluster",
                    $"m1={peer}",
                    "--initial-advertise-peer-urls",
                    peer,
                ];
        (await RunAsync(Checkout.Ctl, [.. words, "--data-dir", data, .. LogFlag(data)]))
            .Should()
            .StartWith("changed: ");

        await cluster.Start(0, Checkout.Server).UntilReadyAsync();
        var all = await client.Kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) }
        );
        all.Kvs.Select(static pair => pair.Key.ToStringUtf8()).Should().Equal("of etcd", "of kvstore");
        cluster.Members[0].Process.Errors.Should().NotContain("takeover");
        var kept = Directory.GetDirectories(data, "before-*").Single();
        string[] ofTheTakeover = ["/proxy", "/member/snap/db", "/member/snap/db" + SetAside];
        ofTheTakeover.Should().OnlyContain(name => File.Exists(kept + name) && !File.Exists(data + name));
    }

    private static Task KillAllAsync(EtcdCluster cluster) =>
        Task.WhenAll(cluster.Members.Select(static member => member.KillAsync()));
}
