using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Ctl.Tests.Consultation;

namespace KvStore.Ctl.Tests;

/// <summary>Tests read replicas and learners in a cluster with one real voter.</summary>
[Trait("Tier", "e2e")]
public sealed class ReadReplicaTests : IAsyncLifetime
{
    private const string Usual = $"{Open},{Slow}";

    /// <summary>
    /// A number of keys, in thousands, that needs 1.1 times the memory that a member with a 64 MiB budget has for keys.
    /// Such a member still applies log entries, so it always publishes its name and becomes ready.
    /// </summary>
    private const int ThousandsTooManyToServe = 34;

    /// <summary>
    /// A number of keys, in thousands, that needs 1.5 times the memory that a member with a 64 MiB budget has for keys.
    /// A read replica then stops applying log entries.
    /// </summary>
    private const int ThousandsTooManyToFollow = 45;

    private ProcessCluster _cluster = null!;

    private ServerProcess Voter => _cluster.Members[0];

    public async ValueTask InitializeAsync()
    {
        _cluster = await ProcessCluster.MakeAsync(new() { Members = 4 });
        await _cluster.StartMembersAsync(
            Voter.With(
                $"--initial-cluster=m1={_cluster.PeerUrl(Voter)}",
                "--zone=east",
                "--leader-priority=2",
                "--machine=node1"
            )
        );
    }

    public ValueTask DisposeAsync()
    {
        _cluster.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Replica_ServesEveryCall_AndVotesOnlyAfterItIsMadeALearner()
    {
        var replica = await AddAsync(1, ["--read-replica"], "--zone=west", "--machine=node1");
        await AddAsync(2, ["--read-replica"]);
        var learner = await AddAsync(3, ["--learner"]);
        using var client = ClientOf(replica);
        var id = $"{(await client.Maintenance.StatusAsync()).Header.MemberId:x}";

        var lease = await client.Lease.GrantAsync(TimeSpan.FromMinutes(1));
        await using var watch = await client.Watch.StartAsync("key");
        await client.Kv.PutAsync("key", "value", new PutOptions { Lease = lease });
        (await watch.ReadAsync()).Events.Should().ContainSingle();
        (await client.Lease.KeepAliveOnceAsync(lease.Value)).TTL.Should().Be(60);
        (await RunAsync(replica, "get", "key") + await RunAsync(replica, "lock", "name", "true"))
            .Should()
            .Be("key\nvalue\n");
        using var http = new HttpClient();
        (await http.GetStringAsync(new Uri($"http://{replica.Endpoint}/readyz"))).Should().Be("ok\n");
        (await RefusalAsync(learner, "get", "key")).Should().Contain("not supported for learner");
        (await RunAsync(replica, "member", "list")).Split(", true, read replica\n").Should().HaveCount(3);
        (await RunAsync(replica, "endpoint", "status"))
            .Should()
            .EndWith(", zone west, leader priority 1, read replica\n");
        (await UntilAsync([], replica.Endpoint, Usual))
            .Output.Should()
            .Contain("1 voter and 1 learner and 2 read replicas");

        (await RefusalAsync(Voter, "member", "add", "m5", "--learner", "--peer-urls=http://127.0.0.1:1"))
            .Should()
            .Contain("too many learner");
        (await RefusalAsync(replica, "member", "promote", id)).Should().Contain("a read replica is not promoted");
        (await RefusalAsync(Voter, "member", "replace", "m1", _cluster.PeerUrl(replica)))
            .Should()
            .Contain("a read replica is not promoted");
        await RunAsync(Voter, "member", "update", id, "--read-replica=false");
        await RunAsync(Voter, "member", "update", id, "--read-replica");
        (await RefusalAsync(Voter, "member", "promote", id)).Should().Contain("a read replica is not promoted");
        await RunAsync(Voter, "member", "update", id, "--read-replica=false");
        // The log is short, so a learner that lacks the last few entries is not in sync.
        await Until.TrueAsync(async () => await new CtlRun().RunAtAsync(Voter.Endpoint, "member", "promote", id) == 0);
        (await RefusalAsync(Voter, "member", "update", id, "--read-replica")).Should().Contain("this member votes");

        var zones = await UntilAsync(["EvenVoters", "ZoneHasMajority", "VotersShareMachine"], Voter.Endpoint, Usual);
        zones
            .TextOf("ZoneHasMajority")
            .Should()
            .Contain("The zone east has 1 of 2 voting members, so writes stop if it is lost.");
        zones.TextOf("VotersShareMachine").Should().ContainAll("m1", "m2", "all run on node1");
        await RunAsync(Voter, "member", "remove", id);
        await UntilAsync([], Voter.Endpoint, Usual);
    }

    [Fact]
    public async Task Learner_WithTooLittleMemory_StopsOnlyItself_AndIsNotPromoted()
    {
        using var client = ClientOf(Voter);
        await FillAsync(client, ThousandsTooManyToServe);
        var small = await AddAsync(1, ["--learner", "--auto-promote"], "--memory-bytes=64MiB");

        var found = await UntilAsync(["MemberSick", "KeyMemoryLow"], Voter.Endpoint, Usual, "--interval=2s");
        (found.ExitCode, found.TextOf("MemberSick"))
            .Should()
            .Match<(int Code, string Text)>(static seen =>
                seen.Code == 1
                && seen.Text.StartsWith(
                    "m2 (learner): it has stopped serving, because the keys do not fit into its memory"
                )
            );
        await client.Kv.PutAsync("goes", "on");
        (await client.Maintenance.AlarmsAsync()).Alarms.Should().BeEmpty();
        Voter.Process.Errors.Should().NotContain("changed the limits");
        small.Process.Errors.Should().Contain("this member has no vote and stops serving");

        await small.TerminateAsync();
        await Start(small.With("--memory-bytes=1GiB")).UntilReadyAsync();
        await UntilAsync(["EvenVoters"], Voter.Endpoint, Usual);
    }

    [Fact]
    public async Task Replica_ThatIsFull_RefusesItsClients_UntilTheKeysAreCompactedAway()
    {
        using var client = ClientOf(Voter);
        var replica = await AddAsync(1, ["--read-replica"], "--memory-bytes=64MiB");
        using var small = ClientOf(replica);
        using var http = new HttpClient();
        using var watch = await http.SendAsync(
            new HttpRequestMessage(HttpMethod.Post, $"http://{replica.Endpoint}/v3/watch")
            {
                Content = new StringContent("""{"create_request":{"key":"a2V5"}}"""),
            },
            HttpCompletionOption.ResponseHeadersRead
        );
        for (var batch = 0; (await small.Maintenance.StatusAsync()).Errors.Count == 0; batch++)
        {
            await FillAsync(client, thousands: 1, first: batch);
            // Lets the read replica catch up after each batch of keys. So it reports its lack of memory before it has
            // too many keys to apply further log entries.
            var written = (await client.Maintenance.StatusAsync()).RaftAppliedIndex;
            while (
                (await small.Maintenance.StatusAsync()).RaftAppliedIndex < written
                || new MetricsPage(await small.Maintenance.MetricsAsync()).Value(HealthChecks.KeysRatio) > 1
            )
            {
                if ((await small.Maintenance.StatusAsync()).Errors.Count > 0)
                    break;
            }
        }

        (await Awaiting(() => small.Kv.PutAsync("key", "value")).Should().ThrowAsync<GrpcException>())
            .Which.Message.Should()
            .Contain("this member has stopped serving");
        (await watch.Content.ReadAsStringAsync().WaitAsync(TimeSpan.FromSeconds(30)))
            .Should()
            .Contain("this member has stopped serving");
        await client.Kv.DeleteAsync(KeyRange.Prefix("/registry/"));
        await RunAsync(Voter, "compaction", $"{(await client.Kv.PutAsync("last", "")).Revision.Value}");
        await UntilAsync([], Voter.Endpoint, Usual);
        await small.Kv.PutAsync("key", "value");
    }

    /// <summary>
    /// The read replica has too little memory for the keys. The test writes large values before it starts the replica,
    /// so that the replica stops applying entries before it has caught up. If a slow machine delays its memory check,
    /// the replica may become ready first.
    /// </summary>
    [Fact]
    public async Task Replica_ThatIsTooFullToFollow_Returns_WhenTheKeysAreCompactedAway()
    {
        using var client = ClientOf(Voter);
        await FillAsync(client, ThousandsTooManyToFollow);
        var replica = await RegisterAsync(1, ["--read-replica"], "--memory-bytes=64MiB");
        for (var i = 0; i < 300; i++)
            await client.Kv.PutAsync("/registry/large", new string('v', 100_000));
        Start(replica);
        await Until.TrueAsync(
            () => Regex.IsMatch(replica.Process.Errors, "ready to serve|too full to catch up"),
            details: () => replica.Process.Errors
        );
        using var small = ClientOf(replica);
        async Task<string> ErrorsAsync() => string.Concat((await small.Maintenance.StatusAsync()).Errors);
        await Until.TrueAsync(async () => (await ErrorsAsync()).Contains("takes no more changes"));

        await client.Kv.DeleteAsync(KeyRange.Prefix("/registry/"));
        await RunAsync(Voter, "compaction", $"{(await client.Kv.PutAsync("last", "write")).Revision.Value}");
        await Until.TrueAsync(async () => (await ErrorsAsync()).Length == 0);
        await replica.UntilReadyAsync();
        (await RunAsync(replica, "get", "last")).Should().Be("last\nwrite\n");
    }

    /// <summary>
    /// The file member/differs records that a replica's data differed from the cluster's. The test writes it directly.
    /// <c>MemberComparisonTests</c> covers how a real difference is found.
    /// </summary>
    [Fact]
    public async Task Replica_WhoseDataDiffered_DoesNotServeAfterARestart()
    {
        var replica = await AddAsync(1, ["--read-replica"]);
        await replica.TerminateAsync();
        await File.WriteAllTextAsync(_cluster.Folder("m2/member/differs"), "");
        var recover = new CtlRun();
        await recover.RunAsync("member", "recover", "--dry-run", "--data-dir", _cluster.Folder("m2"));
        recover.Errors.Should().Contain("warning: the leader found that this member's data differs");
        var again = Start(replica.With());
        await again.UntilReadyAsync();
        var found = await UntilAsync(["MemberSick"], Voter.Endpoint, Usual);
        found
            .TextOf("MemberSick")
            .Should()
            .StartWith("m2 (read replica): it has stopped serving, because its data differs");
        found.Unchecked.Should().Contain("the hash of the keys of m2 (it has stopped serving)");
        await RunAsync(Voter, "put", "goes", "on");

        await again.TerminateAsync();
        var forced = Start(replica.With("--force-new-cluster"));
        await forced.UntilReadyAsync();
        forced.Process.Errors.Should().Contain("so it may be wrong; prefer another member or a backup");
    }

    private static async Task FillAsync(KvClient client, int thousands, int first = 0)
    {
        foreach (var keys in Enumerable.Range(first * 1000, thousands * 1000).Chunk(125))
        {
            var puts = keys.Select(static n => new RequestOp
            {
                RequestPut = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8($"/registry/configmaps/default/cm-{n:d8}"),
                },
            });
            await client.Kv.TxnAsync(new TxnRequest { Success = { puts } });
        }
    }

    private static async Task<string> RunAsync(ServerProcess member, params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, words)).Should().Be(0, run.Errors);
        return run.Output;
    }

    private static async Task<string> RefusalAsync(ServerProcess member, params string[] words)
    {
        var run = new CtlRun();
        (await run.RunAtAsync(member.Endpoint, words)).Should().NotBe(0, run.Output);
        return run.Errors;
    }

    private async Task<ServerProcess> AddAsync(int index, string[] kind, params string[] flags)
    {
        var member = Start(await RegisterAsync(index, kind, flags));
        await member.UntilReadyAsync();
        return member;
    }

    /// <summary>Adds a member to the member list, and returns its process, which is not started yet.</summary>
    private async Task<ServerProcess> RegisterAsync(int index, string[] kind, params string[] flags)
    {
        var printed = await RunAsync(
            Voter,
            [
                "member",
                "add",
                _cluster.Members[index].Name,
                "--peer-urls",
                _cluster.PeerUrl(_cluster.Members[index]),
                .. kind,
            ]
        );
        var settings = Regex
            .Matches(printed, "ETCD_(\\w+)=\"(.*)\"")
            .Select(static line => $"--{line.Groups[1].Value.ToLowerInvariant().Replace('_', '-')}={line.Groups[2]}");
        return _cluster.Members[index].With([.. settings, .. flags]);
    }

    private ServerProcess Start(ServerProcess member)
    {
        _cluster.Own(member).Start();
        return member;
    }
}
