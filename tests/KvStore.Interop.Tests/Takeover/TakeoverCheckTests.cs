using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;

namespace KvStore.Interop.Tests;

/// <summary>Tests `takeover check --data-dir` on the directories of a real etcd.</summary>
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

    /// <summary>Each row has a data directory, and further files whose paths are relative to that directory.</summary>
    [Theory]
    [InlineData("db/etcd", "name config", "RKE2")]
    [InlineData("k0s/etcd", "", "k0s")]
    [InlineData("moved/etcd", "../pki/admin.conf ../bin/etcd", "k0s")]
    [InlineData("data/new.etcd", "", "Gardener")]
    [InlineData("lib/etcd", "config ../bin/etcd", null)]
    [InlineData("k0s/external.etcd", "name", null)]
    public async Task Directory_GetsAWarning_OnlyIfAToolManagesIt(string directory, string files, string? tool)
    {
        using var folder = new TestFolder();
        var data = folder.Combine(directory);
        using var etcd = ServerProcess.OneMember(
            Checkout.Etcd,
            data,
            "--heartbeat-interval=10",
            "--election-timeout=100"
        );
        etcd.Start();
        await etcd.UntilReadyAsync();
        await Kvctl.At(etcd.Endpoint).SucceedAsync("put", "key", "value");
        await etcd.TerminateAsync();
        foreach (var file in files.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            var path = Path.Combine(data, file);
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            await File.WriteAllTextAsync(path, "");
        }

        var link = Directory.CreateSymbolicLink(folder.Combine("link"), data).FullName;

        foreach (var spelling in new[] { data + "/", link })
        {
            var output = await Kvctl.Plain.SucceedAsync("takeover", "check", "--data-dir", spelling);
            if (tool is null)
                output.Should().NotContain("warning");
            else
                output.Should().Contain($"warning: this directory seems to belong to {tool}");
        }
    }
}
