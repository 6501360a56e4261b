using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A cluster of etcd with TLS and users is taken over under load, with kills before and during the conversion.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class TakeoverUnderLoadTests(ITestOutputHelper output)
{
    private const string Converted = "converted etcd's data directory";

    /// <summary>
    /// The longest allowed pause of writes during the switch from etcd to KvStore. The goal is 3 s with 200 MB of data.
    /// The limit is higher to allow for a busy machine.
    /// </summary>
    private static readonly TimeSpan _pauseMax = TimeSpan.FromSeconds(10);

    /// <summary>The log lines after which the test may kill a starting member.</summary>
    private static readonly string[] _steps =
    [
        "starting KvStore",
        "converting etcd's data directory",
        Converted,
        "opened the member",
    ];

    /// <summary>
    /// The seeds of the runs. Seed 0 uses three members. Other seeds also use five members, convert the members to
    /// KvStore in another order, and go back to etcd.
    /// </summary>
    public static TheoryData<int> Seeds =>
        [.. Enumerable.Range(Number("KVSTORE_SEED", 0), Number("KVSTORE_TAKEOVERS", 1))];

    /// <summary>
    /// How many megabytes of data etcd gets before KvStore takes over. If the variable is set, no member is killed
    /// while it converts its data, and the test checks how long writes pause.
    /// </summary>
    private static int Megabytes => Number("KVSTORE_TAKEOVER_MB", 0);

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Cluster_UnderLoad_KeepsEverythingThatWasAcknowledged(int seed)
    {
        var random = new Random(seed);
        var count = seed % 2 == 0 ? 3 : 5;
        using var cluster = await EtcdCluster.StartAsync(count, _ =>
            [$"--snapshot-count={(seed % 3 == 0 ? 50 : 100_000)}"]
        );
        using var writer = cluster.Client("writer", cluster.Members);
        await FillAsync(writer, random);
        await using var load = new TakeoverLoad(writer);
        await load.StartAsync();

        // Some seeds convert all members at once. A run that measures how long writes pause always converts a minority
        // first, as the manual advises, because simultaneous conversions would compete for this one machine.
        var (minority, rest) =
            seed % 5 == 4 && Megabytes == 0 ? ([], [.. Enumerable.Range(0, count)]) : await OrderAsync(cluster);
        await Task.WhenAll(minority.Select(member => ReplaceAsync(cluster, member, new Random(random.Next()))));
        await load.UntilMoreAsync();
        if (seed % 4 == 1 && minority is [var returning, ..])
        {
            await cluster.Members[returning].KillAsync();
            await cluster.Start(returning, Checkout.Etcd).UntilReadyAsync();
            await load.UntilMoreAsync();
            await ReplaceAsync(cluster, returning, random);
        }

        await (
            minority.Count == 0
                ? Task.WhenAll(rest.Select(member => ReplaceAsync(cluster, member, new Random(random.Next()))))
                : ReplaceLastAsync(cluster, rest, random)
        );
        await Task.WhenAll(cluster.Members.Select(static member => member.UntilReadyAsync()));
        await EtcdCluster.UntilAsync(
            () =>
                cluster.Members.TrueForAll(member =>
                    File.Exists(cluster.PathOf(member.Name + "/member/snap/kvstore/compared"))
                ),
            () => "not all members have compared their state"
        );
        cluster.Members.ForEach(static member => member.Process.Errors.Should().NotContain("different states"));
        await load.UntilMoreAsync();

        var members = cluster.Members.ConvertAll(member => cluster.Client(user: null, member));
        await load.CheckAsync(members);
        output.WriteLine(
            $"{count} members, {minority.Count} first, {Megabytes} MB: writes paused for {load.LongestPause.TotalSeconds:F1} s"
        );
        var hash = await LastHashOfEtcdAsync(cluster, cluster.Members[rest[^1]]);
        foreach (var member in members)
            (await member.Maintenance.HashKvAsync(new HashKVRequest { Revision = hash.Revision }))
                .Hash.Should()
                .Be(hash.Value);
        (await members[0].Maintenance.AlarmsAsync()).Alarms.Should().BeEmpty();
        if (seed % 4 == 2)
        {
            await cluster.GoBackAsync();
            (await members[^1].Maintenance.HashKvAsync(new HashKVRequest { Revision = hash.Revision }))
                .Hash.Should()
                .Be(hash.Value);
            // Use a new client. The old client's auth token contains a raft index that the restored etcd has not
            // reached, and etcd would wait for that index.
            using var restarted = cluster.Client("writer", cluster.Members);
            await restarted.Kv.PutAsync(TakeoverLoad.Put("back"));
        }

        members.ForEach(static member => member.Dispose());
        (Megabytes == 0 || load.LongestPause <= _pauseMax).Should().BeTrue($"writes paused for {load.LongestPause}");
    }

    private static int Number(string variable, int otherwise) =>
        Environment.GetEnvironmentVariable(variable) is { } text
            ? int.Parse(text, CultureInfo.InvariantCulture)
            : otherwise;

    /// <summary>Values of 4 KB, the usual size in Kubernetes.</summary>
    private static async Task FillAsync(Client.KvClient client, Random random)
    {
        var value = new byte[4000];
        for (var batch = 0; batch < Megabytes * 5 / 2; batch++)
        {
            var txn = new TxnRequest();
            for (var i = 0; i < 100; i++)
            {
                random.NextBytes(value);
                txn.Success.Add(
                    new RequestOp
                    {
                        RequestPut = new PutRequest
                        {
                            Key = ByteString.CopyFromUtf8($"fill/{batch}/{i}"),
                            Value = ByteString.CopyFrom(value),
                        },
                    }
                );
            }

            await client.Kv.TxnAsync(txn);
        }
    }

    /// <summary>
    /// Returns the minority that `kvctl takeover check` says to convert first, and the remaining members in the advised
    /// order.
    /// </summary>
    private static async Task<(List<int> Minority, List<int> Others)> OrderAsync(EtcdCluster cluster)
    {
        var advice = await EtcdCluster.RunAsync(
            Checkout.Ctl,
            [.. cluster.Access, "--endpoints", "https://" + cluster.Members[0].Endpoint, "takeover", "check"]
        );
        List<int> Named(string pattern) =>
            [
                .. from names in Regex.Match(advice, pattern, RegexOptions.Multiline).Groups.Values.Skip(1)
                from name in names.Value.Split(' ')
                select cluster.Members.FindIndex(member => member.Name == name),
            ];

        var minority = Named("^first: (.*)$");
        var others = Named(@"^stop order: (\w+) with SIGTERM; when it has ended, (.*) with SIGKILL$");
        minority.Should().HaveCount(cluster.Members.Count / 2, advice);
        minority.Concat(others).Should().BeEquivalentTo(Enumerable.Range(0, cluster.Members.Count), advice);
        return (minority, others);
    }

    private async Task ReplaceLastAsync(EtcdCluster cluster, List<int> order, Random random)
    {
        await StopAsync(cluster, order[0], isClean: true);
        await Task.WhenAll(order.Skip(1).Select(member => StopAsync(cluster, member, isClean: false)));
        await Task.WhenAll(order.Select(member => ConvertAsync(cluster, member, new Random(random.Next()))));
    }

    private async Task ReplaceAsync(EtcdCluster cluster, int member, Random random)
    {
        await StopAsync(cluster, member, isClean: random.Next(3) == 0);
        await ConvertAsync(cluster, member, random);
    }

    private async Task StopAsync(EtcdCluster cluster, int member, bool isClean)
    {
        var clock = Stopwatch.StartNew();
        await (isClean ? cluster.Members[member].TerminateAsync() : cluster.Members[member].KillAsync());
        output.WriteLine(
            $"m{member + 1}: etcd ended after {clock.Elapsed.TotalSeconds:F1} s ({(isClean ? "SIGTERM" : "SIGKILL")})"
        );
    }

    private async Task ConvertAsync(EtcdCluster cluster, int member, Random random)
    {
        var clock = Stopwatch.StartNew();
        if (Megabytes == 0 && random.Next(3) > 0)
        {
            await EtcdCluster.UntilLoggedAsync(
                cluster.Start(member, Checkout.Server),
                _steps[random.Next(_steps.Length)]
            );
            await cluster.Members[member].KillAsync();
        }

        await EtcdCluster.UntilLoggedAsync(cluster.Start(member, Checkout.Server), "opened the member");
        output.WriteLine($"m{member + 1}: KvStore ran after {clock.Elapsed.TotalSeconds:F1} s");
    }

    /// <summary>
    /// Starts etcd alone on a copy of a member's etcd files, which the takeover left unchanged. Returns the revision
    /// and hash at the last write that the member knew to be committed.
    /// </summary>
    private static async Task<(long Revision, uint Value)> LastHashOfEtcdAsync(
        EtcdCluster cluster,
        ServerProcess member
    )
    {
        var data = cluster.PathOf(member.Name);
        var copy = cluster.PathOf("copy");
        foreach (
            var file in EtcdCluster
                .EtcdFiles(data)
                .Where(static file => !file.EndsWith(".tmp", StringComparison.Ordinal))
        )
        {
            var target = Path.Combine(copy, Path.GetRelativePath(data, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            // Use cp, because File.Copy needs a file lock on etcd's database, and KvStore still holds that lock.
            await EtcdCluster.RunAsync("cp", EtcdCluster.SetAsideOr(file), target);
        }

        var ports = FreePorts.Take(2);
        using var etcd = new ServerProcess(
            Checkout.Etcd,
            member.Name,
            ports[0],
            ports[1],
            [
                .. member.Arguments,
                "--data-dir",
                copy,
                "--force-new-cluster",
                "--heartbeat-interval=10",
                "--election-timeout=100",
                "--listen-client-urls",
                $"https://127.0.0.1:{ports[0]}",
                "--listen-peer-urls",
                $"https://127.0.0.1:{ports[1]}",
            ]
        );
        etcd.Start();
        await etcd.UntilReadyAsync();
        using var client = cluster.Client(user: null, etcd);
        var written = await client.Kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8("w"), RangeEnd = ByteString.CopyFromUtf8("x") }
        );
        var revision = written.Kvs.Max(static pair => pair.ModRevision);
        return (revision, (await client.Maintenance.HashKvAsync(new HashKVRequest { Revision = revision })).Hash);
    }
}
