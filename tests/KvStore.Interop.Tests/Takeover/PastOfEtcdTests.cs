using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;

namespace KvStore.Interop.Tests;

/// <summary>
/// Takes over data directories with an unusual history, such as an upgrade or a restore, that real etcd releases wrote.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class PastOfEtcdTests
{
    [Fact]
    public async Task Cluster_ThatWasOnceEtcd34_IsTakenOverUnderLoad_AndLogsInOnEachMember()
    {
        Assert.SkipUnless(
            File.Exists(Checkout.Etcd34),
            "needs etcd 3.4, which './build.sh test-e2e' fetches with micromamba"
        );
        using var cluster = await StartAsync(
            3,
            _ => ["--heartbeat-interval=50", "--election-timeout=500"],
            program: Checkout.Etcd34
        );
        for (var member = 0; member < 3; member++)
        {
            await cluster.Members[member].TerminateAsync();
            await cluster.Start(member, Checkout.Etcd).UntilReadyAsync();
        }

        await Task.WhenAll(
            cluster.Members.Select(static member => UntilLoggedAsync(member, "\"cluster-version\":\"3.5\""))
        );
        using var writer = cluster.Client("writer", cluster.Members);
        await using var load = new TakeoverLoad(writer);
        await load.StartAsync();
        (await HashesOfWriterAsync(cluster)).Should().HaveCount(3, "each member has salted the password itself");

        await ReplaceAsync(0);
        await load.UntilMoreAsync();
        await Task.WhenAll(ReplaceAsync(1), ReplaceAsync(2));
        await Task.WhenAll(
            cluster.Members.Select(static member => UntilLoggedAsync(member, TakeoverComparisonTests.Compared))
        );
        await load.UntilMoreAsync();

        var members = cluster.Members.ConvertAll(member => cluster.Client("writer", member));
        await load.CheckAsync(members);
        members.ForEach(static member => member.Dispose());
        string.Concat(cluster.Members.Select(static member => member.Process.Errors))
            .Should()
            .Contain("\"users\":[\"root\",\"writer\"]")
            .And.NotContain("CORRUPT");
        (await HashesOfWriterAsync(cluster)).Should().HaveCount(1);

        async Task ReplaceAsync(int member)
        {
            await cluster.Members[member].KillAsync();
            await UntilLoggedAsync(cluster.Start(member, Checkout.Server), "opened the member");
        }
    }

    [Fact]
    public async Task User_WhoseNameIsNoText_LogsIn_AndIsListed()
    {
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("data"), "--bcrypt-cost=4");
        etcd.Start();
        await etcd.UntilReadyAsync();
        await EtcdctlAsync(
            "c user add root:r; c user add $j:pw; c role add $j; c role grant-permission $j read k; c user grant-role $j $j; c put k v; c auth enable"
        );
        await etcd.TerminateAsync();

        using var ours = new ServerProcess(Checkout.Server, etcd.Name, etcd.ClientPort, etcd.PeerPort, etcd.Arguments);
        ours.Start();
        await ours.UntilReadyAsync();
        (await EtcdctlAsync("c --user $j:pw get k; c --user root:r user list; c --user root:r user delete 'j\\xfc'"))
            .Should()
            .Be("k\nv\nj\\xfc\nroot\nUser j\\xfc deleted\n");

        // Only a shell can pass an argument that is not valid UTF-8.
        Task<string> EtcdctlAsync(string lines) =>
            RunAsync(
                "bash",
                "-ec",
                $"j=$'j\\xfc'; c() {{ '{Checkout.Etcdctl}' --endpoints {etcd.Endpoint} --dial-timeout=1m --command-timeout=1m \"$@\"; }}; {lines}"
            );
    }

    [Fact]
    public async Task HashKv_AfterARestoreWithABump_IsEtcds()
    {
        using var folder = new TestFolder();
        var file = folder.Combine("snapshot.db");
        using (var source = ServerProcess.OneMember(Checkout.Server, folder.Combine("source")))
        {
            await HashesAsync(source);
            await RunAsync(Checkout.Ctl, "--endpoints", source.Endpoint, "--dial-timeout=1m", "snapshot", "save", file);
        }

        using var etcd = await RestoredAsync(Etcdutl, Checkout.Etcd, "etcd");
        using var ours = await RestoredAsync(Checkout.Ctl, Checkout.Server, "ours");
        var expected = await HashesAsync(etcd);
        (await HashesAsync(ours)).Should().Equal(expected);

        await etcd.TerminateAsync();
        using var taken = new ServerProcess(Checkout.Server, etcd.Name, etcd.ClientPort, etcd.PeerPort, etcd.Arguments);
        taken.Start();
        await taken.UntilReadyAsync();
        using var client = new KvClient(
            new KvClientOptions { Endpoints = ["http://" + taken.Endpoint], CallTimeout = Timeouts.Longer }
        );
        await client.Kv.RangeAsync(TakeoverComparisonTests.Key);
        (await client.Maintenance.HashKvAsync(new HashKVRequest())).Hash.Should().Be(expected[^1]);

        async Task<ServerProcess> RestoredAsync(string tool, string program, string name)
        {
            var member = ServerProcess.OneMember(program, folder.Combine(name));
            await RunAsync(
                tool,
                "snapshot",
                "restore",
                file,
                "--data-dir",
                folder.Combine(name),
                "--name",
                member.Name,
                "--bump-revision",
                "1000",
                "--mark-compacted",
                "--initial-cluster",
                FlagOf(member, "--initial-cluster"),
                "--initial-advertise-peer-urls",
                FlagOf(member, "--initial-advertise-peer-urls")
            );
            return member;
        }
    }

    /// <summary>
    /// Starts a member, and returns two results of HashKV: one after a put, and one after a compaction and another put.
    /// </summary>
    private static async Task<uint[]> HashesAsync(ServerProcess member)
    {
        member.Start();
        await member.UntilReadyAsync();
        using var client = new KvClient(
            new KvClientOptions { Endpoints = ["http://" + member.Endpoint], CallTimeout = Timeouts.Longer }
        );
        var put = await client.Kv.PutAsync(TakeoverLoad.Put("a"));
        var first = await client.Maintenance.HashKvAsync(new HashKVRequest());
        await client.Kv.CompactAsync(new CompactionRequest { Revision = put.Header.Revision, Physical = true });
        await client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("b") });
        return [first.Hash, (await client.Maintenance.HashKvAsync(new HashKVRequest())).Hash];
    }

    /// <summary>Returns the distinct password hashes of the user "writer" in the members' snapshots.</summary>
    private static async Task<HashSet<string>> HashesOfWriterAsync(EtcdCluster cluster) =>
        [
            .. await Task.WhenAll(
                cluster.Members.Select(async member =>
                {
                    var file = cluster.PathOf(member.Name + ".db");
                    await RunAsync(
                        Checkout.Etcdctl,
                        [.. cluster.Access, "--endpoints", "https://" + member.Endpoint, "snapshot", "save", file]
                    );
                    return Regex
                        .Match(
                            Encoding.Latin1.GetString(await File.ReadAllBytesAsync(file)),
                            @"writer\x12\x3c(\$2a\$04\$.{53})"
                        )
                        .Groups[1]
                        .Value;
                })
            ),
        ];
}
