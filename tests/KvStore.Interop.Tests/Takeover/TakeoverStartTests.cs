using System.Net;
using System.Net.NetworkInformation;
using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Interop.Tests.EtcdCluster;

namespace KvStore.Interop.Tests;

/// <summary>
/// Tests how KvStore starts on data directories that etcd 3.5 wrote, when it refuses to, and how a member goes back to
/// etcd.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class TakeoverStartTests
{
    private static readonly RangeRequest _all = new()
    {
        Key = ByteString.CopyFrom(0),
        RangeEnd = ByteString.CopyFrom(0),
    };

    /// <summary>
    /// --backend-batch-interval=1h keeps etcd from committing its database after the test's users were added. So
    /// KvStore finds the test's lease and keys only in etcd's write-ahead log.
    /// </summary>
    [Fact]
    public async Task LoneMember_WithItsOwnLogDirectory_IsTakenOverAndCleanedUp()
    {
        using var cluster = await StartAsync(1, static data =>
            ["--wal-dir", data + "/log", "--backend-batch-interval=1h"]
        );
        var etcd = cluster.Members[0];
        var data = cluster.PathOf("m1");
        string[] directories = ["--data-dir", data, "--wal-dir", data + "/log"];
        using var client = cluster.Client("writer", etcd);
        await client.Lease.GrantAsync(new LeaseGrantRequest { ID = 7, TTL = 3600 });
        await client.Kv.PutAsync(TakeoverLoad.Put("leased", lease: 7));
        var before = await client.Kv.RangeAsync(_all);
        (await cluster.RefusalAsync(etcd, Checkout.Server))
            .Should()
            .Contain("etcd or another KvStore still runs on it");
        (await RunAsync(Checkout.Ctl, ["takeover", "check", .. directories]))
            .Should()
            .Contain("together: m1\n")
            .And.EndWith("this directory can be taken over\n");
        await etcd.KillAsync();
        var files = Fingerprint(data);
        (await RunAsync(Checkout.Ctl, ["takeover", "check", .. directories]))
            .Should()
            .EndWith("this directory can be taken over\n");
        (await Kvctl.Plain.RunAsync(["takeover", "finish", .. directories]))
            .Errors.Should()
            .Contain("etcd's files are still the member's data");

        await cluster.StartAllAsync(Checkout.Server);
        var after = await client.Kv.RangeAsync(_all);
        (after.Header.ClusterId, after.Header.MemberId, after.Header.Revision)
            .Should()
            .Be((before.Header.ClusterId, before.Header.MemberId, 2));
        after.Kvs.Should().Equal(before.Kvs);
        await client.Kv.PutAsync(TakeoverLoad.Put("new"));
        await cluster.Members[0].KillAsync();
        (await cluster.RefusalAsync(etcd, Checkout.Etcd, "--force-new-cluster")).Should().Contain("invalid datadir");
        Fingerprint(data).Should().Equal(files);

        await cluster.StartAllAsync(Checkout.Server);
        await UntilLoggedAsync(
            cluster.Members[0],
            $"\"command\":\"kvctl takeover finish --data-dir '{data}' --wal-dir '{data}/log'\""
        );
        (await RunAsync(Checkout.Ctl, ["takeover", "finish", .. directories]))
            .Should()
            .StartWith("removed etcd's files: ");
        EtcdFiles(data).Sum(static file => new FileInfo(SetAsideOr(file)).Length).Should().BeLessThan(200);
        await cluster.Members[0].TerminateAsync();
        await RunAsync(Checkout.Ctl, ["defrag", .. directories]);
        await cluster.StartAllAsync(Checkout.Server);
        (await client.Kv.RangeAsync(_all)).Count.Should().Be(2);
    }

    [Fact]
    public async Task Database_AfterTheTakeover_IsRestoredByNoTool()
    {
        using var cluster = await StartAsync(1);
        var database = cluster.PathOf("m1/member/snap/db");
        var copy = cluster.PathOf("copy.db");
        async Task<string> RefusalAsync(string tool, string file)
        {
            var result = await ChildProcess.RunAsync(
                tool,
                [
                    "snapshot",
                    "restore",
                    file,
                    "--skip-hash-check",
                    "--data-dir",
                    cluster.PathOf("restored-" + Path.GetFileName(tool)),
                ]
            );
            result.ExitCode.Should().NotBe(0);
            return result.Errors;
        }

        await cluster.Members[0].TerminateAsync();
        await cluster.StartAllAsync(Checkout.Server);
        await UntilLoggedAsync(cluster.Members[0], "member/snap/db is no database any more");
        await UntilLoggedAsync(cluster.Members[0], "kvctl takeover finish --data-dir");
        (await RefusalAsync(Checkout.Ctl, database + SetAside))
            .Should()
            .Contain("is outdated", "also while the member locks it");
        await cluster.Members[0].TerminateAsync();
        File.Copy(database, copy);
        (await RefusalAsync(Checkout.Ctl, copy)).Should().Contain("it is the note that replaces etcd's member/snap/db");
        (await RefusalAsync(Etcdutl, copy)).Should().Contain("failed to open database");
        (await RefusalAsync(Checkout.Ctl, database + SetAside)).Should().Contain("is outdated");

        // Simulate an earlier KvStore release, which did not rename etcd's database after converting it.
        File.Move(database + SetAside, database, overwrite: true);
        (await RefusalAsync(Checkout.Ctl, database)).Should().Contain("is outdated");
    }

    /// <summary>
    /// A single-member cluster moves from etcd to KvStore, and back by a snapshot, as docs/operate/takeover.md says.
    /// Then KvStore takes over a directory that etcdutl has restored and etcd has never opened.
    /// </summary>
    [Fact]
    public async Task WayBack_AfterTheTakeover_KeepsWhatKvStoreWrote()
    {
        using var cluster = await StartAsync(1);
        using var client = cluster.Client(user: null, cluster.Members);
        await cluster.Members[0].TerminateAsync();
        await cluster.StartAllAsync(Checkout.Server);
        await client.Kv.PutAsync(TakeoverLoad.Put("new"));
        (
            await Kvctl.Plain.RunAsync([
                .. cluster.Access,
                "--endpoints",
                "https://" + cluster.Members[0].Endpoint,
                "takeover",
                "check",
            ])
        )
            .Errors.Should()
            .Contain("m1 already runs KvStore");
        (await cluster.RunWayBackAsync(cluster.Members[0])).Errors.Should().Contain("the member still runs");
        await cluster.GoBackAsync();
        (await client.Kv.RangeAsync(_all)).Kvs.Single().Key.ToStringUtf8().Should().Be("new");
        await cluster.Members[0].KillAsync();

        var member = cluster.Members[0];
        var restored = cluster.PathOf("restored");
        await RunAsync(
            Etcdutl,
            "snapshot",
            "restore",
            cluster.PathOf("back.db"),
            "--data-dir",
            restored,
            "--name",
            member.Name,
            "--initial-cluster",
            FlagOf(member, "--initial-cluster"),
            "--initial-advertise-peer-urls",
            FlagOf(member, "--listen-peer-urls")
        );
        await cluster.StartBeside(member, Checkout.Server, "--data-dir", restored).UntilReadyAsync();
        (await client.Kv.PutAsync(TakeoverLoad.Put("again"))).Header.Revision.Should().Be(3);
    }

    /// <summary>
    /// The learner is converted to KvStore while the voter still runs etcd, so the learner must wait.
    /// </summary>
    [Fact]
    public async Task Member_BesideEtcd_NeverStartsEmpty_AndCanGoBack()
    {
        using var cluster = await StartAsync(1);
        await cluster.AddLearnerAsync();
        var check = await Kvctl.Plain.RunAsync([
            .. cluster.Access,
            "--endpoints",
            "https://" + cluster.Members[0].Endpoint,
            "takeover",
            "check",
        ]);
        (check.ExitCode, check.Output.Contains("together: m1\nlast: ", StringComparison.Ordinal))
            .Should()
            .Be((1, true), check.Output + check.Errors);
        check.Errors.Should().Contain("does not answer (it has never started)");
        await cluster.Start(1, Checkout.Etcd).UntilReadyAsync();
        var learner = cluster.Members[1];
        await learner.TerminateAsync();
        (
            await cluster.RefusalAsync(
                learner,
                Checkout.Server,
                "--data-dir",
                cluster.PathOf("empty"),
                "--initial-cluster-state",
                "new"
            )
        )
            .Should()
            .Contain("KvStore cannot join etcd");

        await UntilLoggedAsync(cluster.Start(1, Checkout.Server), "opened the member");
        await cluster.Members[1].TerminateAsync();
        await cluster.Start(1, Checkout.Etcd).UntilReadyAsync();
        using var root = cluster.Client(user: null, cluster.Members[0]);
        var members = (await root.Cluster.ListAsync(new MemberListRequest())).Members;

        await Task.WhenAll(cluster.Members.Select(static member => member.KillAsync()));
        await cluster.StartAllAsync(Checkout.Server);
        (await root.Cluster.ListAsync(new MemberListRequest { Linearizable = true }))
            .Members.Should()
            .BeEquivalentTo(members);
    }

    /// <summary>
    /// While all three members are down, two of them start as KvStore on empty directories, as after a wrong mount.
    /// They form a majority, whose raft log grows longer than etcd's old log in the same term. The third member must
    /// still keep etcd's data.
    /// </summary>
    [Fact]
    public async Task ConvertedMember_BesideAMajorityOnEmptyDirectories_KeepsItsData()
    {
        using var cluster = await StartAsync(3);
        using var client = cluster.Client(user: null, cluster.Members);
        await client.Kv.PutAsync(TakeoverLoad.Put("old"));
        await Task.WhenAll(cluster.Members.Select(static member => member.KillAsync()));
        var empty = cluster
            .Members[1..]
            .ConvertAll(member =>
                cluster.StartBeside(member, Checkout.Server, "--data-dir", cluster.PathOf("empty-" + member.Name))
            );
        await Task.WhenAll(empty.Select(static member => member.UntilReadyAsync()));
        using var misled = cluster.Client(user: null, empty);
        for (var i = 0; i < 30; i++)
            await misled.Kv.PutAsync(TakeoverLoad.Put("new"));

        await UntilLoggedAsync(
            cluster.Start(0, Checkout.Server),
            "has already been bootstrapped with another data directory"
        );
        await Task.WhenAll(empty.Select(static member => member.KillAsync()));
        File.Exists(cluster.PathOf("m1/proxy")).Should().BeFalse();
        await Task.WhenAll(
            cluster.Start(1, Checkout.Server).UntilReadyAsync(),
            cluster.Start(2, Checkout.Server).UntilReadyAsync(),
            cluster.Members[0].UntilReadyAsync()
        );
        using var first = cluster.Client(user: null, cluster.Members[0]);
        (await first.Kv.RangeAsync(_all)).Kvs.Single().Key.ToStringUtf8().Should().Be("old");
    }

    [Fact]
    public async Task Founder_ThatEtcdNeverStarted_BeginsEmptyAfterTheTakeover_AndCanGoBack()
    {
        using var cluster = await StartAsync(3, started: 2);
        await Task.WhenAll(cluster.Members[..2].Select(static member => member.KillAsync()));
        await cluster.StartAllAsync(Checkout.Server);
        using var client = cluster.Client("writer", cluster.Members[2]);
        await client.Kv.PutAsync(TakeoverLoad.Put("new"));
        await cluster.GoBackAsync();
    }

    [Theory]
    [InlineData(0, "remove this member")]
    [InlineData(10_000, "remove this member")]
    [InlineData(-1, "has no database")]
    public async Task Database_ThatIsCutOrMissing_IsRefusedInTheWordsOfTheManual(int length, string words)
    {
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(
            Checkout.Etcd,
            folder.Combine("data"),
            "--heartbeat-interval=10",
            "--election-timeout=100"
        );
        etcd.Start();
        await etcd.UntilReadyAsync();
        await etcd.TerminateAsync();
        var database = folder.Combine("data/member/snap/db");
        await (length < 0 ? RunAsync("rm", database) : RunAsync("truncate", $"--size={length}", database));
        using var ours = ServerProcess.OneMember(Checkout.Server, folder.Combine("data"));
        ours.Start();
        await UntilLoggedAsync(ours, words);
    }

    /// <summary>
    /// The cluster has two voters, of which the second never starts. The test probes the first voter while a hanging
    /// disk holds up the conversion of etcd's data, and again while the voter cannot win an election.
    /// </summary>
    [Fact]
    public async Task Member_ThatConvertsOrWaits_IsAliveAndNotReady_AndLeavesTheWayBackOpen()
    {
        using var folder = new TestFolder();
        using var disk = await HangingDisk.CreateAsync();
        using var http = new HttpClient();
        var data = folder.Combine("data");
        var ports = FreePorts.Take(2);
        using var etcd = ServerProcess.OneMember(
            Checkout.Etcd,
            data,
            "--strict-reconfig-check=false",
            "--heartbeat-interval=10",
            "--election-timeout=100"
        );
        etcd.Start();
        await etcd.UntilReadyAsync();
        await RunAsync(
            Checkout.Etcdctl,
            "--endpoints",
            etcd.Endpoint,
            "--dial-timeout=1m",
            "member",
            "add",
            "second",
            $"--peer-urls=http://127.0.0.1:{ports[1]}"
        );
        await etcd.TerminateAsync();
        async Task<HttpStatusCode> ProbeAsync(string path) =>
            (await http.GetAsync(new Uri($"http://127.0.0.1:{ports[0]}{path}"))).StatusCode;
        var livez = new Uri($"http://{etcd.Endpoint}/livez");

        disk.Hang(DiskCall.Sync, "snap/kvstore/");
        using var ours = new ServerProcess(
            Checkout.Server,
            etcd.Name,
            etcd.ClientPort,
            etcd.PeerPort,
            [.. etcd.Arguments, "--pre-vote=false", $"--listen-metrics-urls=http://127.0.0.1:{ports[0]}"],
            disk.Environment
        );
        ours.Start();
        await disk.UntilHeldAsync();
        (await ProbeAsync("/livez"), await ProbeAsync("/health?serializable=true"), await ProbeAsync("/readyz"))
            .Should()
            .Be((HttpStatusCode.OK, HttpStatusCode.OK, HttpStatusCode.ServiceUnavailable));
        await UntilAsync(() => Listens(etcd.ClientPort), () => ours.Process.Errors);
        (await http.GetStringAsync(livez)).Should().Be("ok\n");
        var probing = ConnectionsTo(ports[0]).Should().ContainSingle().Subject;
        using var asGrpc = new HttpClient
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        await asGrpc.Invoking(client => client.GetAsync(livez)).Should().ThrowAsync<HttpRequestException>();
        disk.Release();

        await UntilAsync(
            () => ours.Process.HasExited || ours.Process.Errors.AsSpan().Count("candidate") >= 10,
            () => ours.Process.Errors
        );
        (await ProbeAsync("/livez")).Should().Be(HttpStatusCode.OK);
        (await ProbeAsync("/metrics")).Should().Be(HttpStatusCode.OK);
        ConnectionsTo(ports[0]).Should().Equal([probing], "a port that closes in between refuses probes");
        ours.Process.Errors.Should().NotContain("took over").And.NotContain("opened the client ports");
        Listens(etcd.ClientPort).Should().BeFalse();
        File.Exists(Path.Combine(data, "proxy")).Should().BeFalse();
    }

    [Fact]
    public async Task Member_ThatIsStoppedWhileItConverts_LeavesEtcdsDirectoryAsItWas()
    {
        using var cluster = await StartAsync(1);
        using var disk = await HangingDisk.CreateAsync();
        var etcd = cluster.Members[0];
        var data = cluster.PathOf("m1");
        await etcd.TerminateAsync();
        var files = Fingerprint(data);

        disk.Hang(DiskCall.Sync, "wal/kvstore/");
        using var ours = new ServerProcess(
            Checkout.Server,
            etcd.Name,
            etcd.ClientPort,
            etcd.PeerPort,
            etcd.Arguments,
            disk.Environment
        );
        ours.Start();
        await disk.UntilHeldAsync();
        await UntilAsync(() => Listens(etcd.ClientPort), () => ours.Process.Errors);
        var call = await ChildProcess.RunAsync(
            Checkout.Etcdctl,
            [
                .. cluster.Access,
                "--dial-timeout=1s",
                "--command-timeout=1s",
                "--endpoints",
                "https://" + etcd.Endpoint,
                "put",
                "k",
                "v",
            ]
        );
        call.Errors.Should().Contain("no application protocol");
        var stopped = ours.TerminateAsync();
        await UntilLoggedAsync(ours, "received signal");
        disk.Release();
        await stopped;

        ours.Process.ExitCode.Should().Be(0, ours.Process.Errors);
        Fingerprint(data).Should().Equal(files);
        Directory.GetDirectories(data, "kvstore", SearchOption.AllDirectories).Should().BeEmpty();
        await cluster.StartAllAsync(Checkout.Etcd);
    }

    [Fact]
    public async Task KeysOfTheV2Api_AreRefused_UntilTheRemedyIsFollowed()
    {
        using var folder = new TestFolder();
        var data = folder.Combine("data");
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, data, "--enable-v2");
        using var http = new HttpClient();
        var key = new Uri($"http://{etcd.Endpoint}/v2/keys/old?value=1");
        etcd.Start();
        await etcd.UntilReadyAsync();
        (await http.PutAsync(key, content: null)).StatusCode.Should().Be(HttpStatusCode.Created);
        await etcd.TerminateAsync();
        var entries = Directory.GetFileSystemEntries(data, "*", SearchOption.AllDirectories);
        using var ours = ServerProcess.OneMember(Checkout.Server, data);
        ours.Start();
        await UntilLoggedAsync(ours, "it has keys of the v2 API, such as /old");
        await ours.Process.WaitForExitAsync(Timeouts.Longer);
        Directory.GetFileSystemEntries(data, "*", SearchOption.AllDirectories).Should().BeEquivalentTo(entries);

        using var again = etcd.With("--snapshot-count=1");
        again.Start();
        await again.UntilReadyAsync();
        (await http.DeleteAsync(key)).StatusCode.Should().Be(HttpStatusCode.OK);
        await RunAsync(Checkout.Etcdctl, "--endpoints", etcd.Endpoint, "--dial-timeout=1m", "put", "old", "1");
        await RunAsync(Checkout.Etcdctl, "--endpoints", etcd.Endpoint, "--dial-timeout=1m", "put", "old", "2");
        await again.TerminateAsync();
        ours.Start();
        await ours.UntilReadyAsync();
    }

    private static List<int> ConnectionsTo(int port) =>
        [
            .. from connection in IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpConnections()
            where connection.State == TcpState.Established && connection.RemoteEndPoint.Port == port
            select connection.LocalEndPoint.Port,
        ];

    private static bool Listens(int port) =>
        IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Any(listener => listener.Port == port);
}
