using System.Diagnostics;
using System.Globalization;
using System.Net;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// A member is cut off from its peers, but still accepts clients. No call that begins five seconds later may fail, and
/// no session with a TTL of ten seconds may be lost. With KVSTORE_PARTITION_SECONDS, each partition lasts that long,
/// and each of etcd's members is cut off too. These limits are in real time, so the tests need a quiet machine.
/// </summary>
[Trait("Tier", "e2e")]
[Trait("Machine", "quiet")]
public sealed class PartitionTests(ITestOutputHelper output) : IDisposable
{
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(5);

    private static readonly int? _longSeconds = Environment.GetEnvironmentVariable("KVSTORE_PARTITION_SECONDS")
        is { Length: > 0 } text
        ? int.Parse(text, CultureInfo.InvariantCulture)
        : null;

    private ProcessCluster? _cluster;

    [Theory]
    [MemberData(nameof(Members.Both), MemberType = typeof(Members))]
    public async Task EachMemberCutOffInTurn_NoCallFails_AndNoSessionIsLost(string which)
    {
        var cluster = await StartAsync(which);
        var options = new KvClientOptions
        {
            Endpoints = cluster.Endpoints,
            User = "root",
            Password = "root",
        };
        using var client = new KvClient(options);
        await Users.EnableAsync(client);
        var locks = await Task.WhenAll(
            Enumerable.Range(0, 10).Select(i => client.LockAsync($"lock-{i}", TimeSpan.FromSeconds(10)))
        );

        var leader = await UntilOneLeaderAsync(cluster, options);
        var turns = which == Members.Ours || _longSeconds is not null ? 3 : 1;
        for (var turn = 0; turn < turns; turn++)
            await CutOffAsync(cluster, (leader + turn) % 3, client);

        locks.Should().NotContain(held => held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task ReplicaCutOff_NoCallFails()
    {
        var cluster = await StartAsync(Members.Ours);
        var replica = await AddReplicaAsync(cluster);
        using var client = new KvClient(cluster.Endpoints[0], cluster.Endpoints[replica]);
        await using var session = await client.OpenSessionAsync(TimeSpan.FromSeconds(10));

        await CutOffAsync(cluster, replica, client);

        session.Lost.IsCancellationRequested.Should().BeFalse();
    }

    [Theory]
    [MemberData(nameof(Members.Both), MemberType = typeof(Members))]
    public async Task MemberBehindABalancerCutOff_WatchesAndTheSessionMove(string which)
    {
        var cluster = await StartAsync(which);
        await using var balancer = new FaultyLink(memberPort: 0)
        {
            Balance = number => IPEndPoint.Parse(cluster.Endpoints[(number - 1) % 3]),
        };
        var options = new KvClientOptions
        {
            Endpoints = [balancer.Endpoint],
            User = "root",
            Password = "root",
        };
        using var client = new KvClient(options);
        await Users.EnableAsync(client);
        await using var session = await client.OpenSessionAsync(TimeSpan.FromSeconds(20));
        await using var watch = await client.Watch.StartAsync("key", new WatchOptions { RequiresLeader = false });

        cluster.CutOff(cluster.Members[0]);

        await client.Kv.GetAsync("key");
        await client.Kv.PutAsync("key", "value");
        (await watch.ReadAsync(Limits.Patient())).Events.Should().ContainSingle();
        (await client.Lease.KeepAliveOnceAsync(session.Lease.Value)).TTL.Should().Be(20);
        session.Lost.IsCancellationRequested.Should().BeFalse();
    }

    public void Dispose()
    {
        if (_cluster is null)
            return;
        // The test runner shows this output after a failure, and in a soak run.
        output.WriteLine(_cluster.Logs);
        _cluster.Dispose();
    }

    private async Task<ProcessCluster> StartAsync(string which)
    {
        _cluster = await ProcessCluster.StartAsync(Members.Three(which, "--bcrypt-cost=4") with { HasLinks = true });
        return _cluster;
    }

    /// <summary>Adds a read replica, and returns its index.</summary>
    private static async Task<int> AddReplicaAsync(ProcessCluster cluster)
    {
        using var client = new KvClient(cluster.Endpoints);
        var replica = await cluster.MakeJoinerAsync();
        var request = new SetReplicaRequest { PeerUrls = { cluster.PeerUrl(replica) }, IsReadReplica = true };
        await client.Cluster.SetReplicaAsync(request);
        replica.Start();
        await replica.UntilReadyAsync();
        return cluster.Members.Count - 1;
    }

    /// <summary>Waits until all members name the same leader, and returns its index.</summary>
    private static async Task<int> UntilOneLeaderAsync(ProcessCluster cluster, KvClientOptions options)
    {
        var leader = -1;
        await Until.TrueAsync("all members know one leader", async () =>
        {
            var statuses = new List<StatusResponse>();
            foreach (var endpoint in cluster.Endpoints)
            {
                using var client = new KvClient(options with { Endpoints = [endpoint] });
                statuses.Add(await client.Maintenance.StatusAsync());
            }

            leader = statuses.FindIndex(static status => status.Leader == status.Header.MemberId);
            return leader >= 0 && statuses.TrueForAll(status => status.Leader == statuses[leader].Leader);
        });
        return leader;
    }

    private static async Task CutOffAsync(ProcessCluster cluster, int member, KvClient client)
    {
        var key = $"seen-{member}";
        // This client logs in before the member is partitioned from its peers, because a login needs a quorum.
        using var direct = new KvClient(client.Options with { Endpoints = [cluster.Endpoints[member]] });
        await direct.Kv.GetAsync(key);
        // Four watches use four streams, so one of them probably goes to the member that will be partitioned.
        var watches = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => client.Watch.StartAsync(key)));
        cluster.CutOff(cluster.Members[member]);
        var clock = Stopwatch.StartNew();
        var duration = TimeSpan.FromSeconds(_longSeconds ?? 6);
        List<Task> judged = [];
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (await pace.WaitForNextTickAsync() && (clock.Elapsed < duration || judged.Count < 10))
        {
            var isJudged = clock.Elapsed >= _grace;
            var call = CallAsync(client, kind: Random.Shared.Next(4));
            if (isJudged)
                judged.Add(call);
        }

        // All calls and watches must get their answers while the member is still cut off.
        await Task.WhenAll(judged);
        await client.Kv.PutAsync(key, "yes");
        foreach (var watch in watches)
        {
            (await watch.ReadAsync(Limits.Patient())).Events.Should().ContainSingle();
            await watch.DisposeAsync();
        }

        (await direct.Maintenance.StatusAsync()).Leader.Should().Be(0, "the member must really be cut off");

        cluster.Heal(losesBytes: true);
        await UntilOneLeaderAsync(cluster, client.Options);
    }

    private static Task CallAsync(KvClient client, int kind) =>
        kind switch
        {
            0 => client.Kv.GetAsync("key"),
            1 => client.Kv.PutAsync("key", "value"),
            2 => RenewAsync(client),
            _ => LogInAndWriteAsync(client.Options),
        };

    private static async Task RenewAsync(KvClient client)
    {
        var lease = await client.Lease.GrantAsync(TimeSpan.FromMinutes(1));
        await client.Lease.KeepAliveOnceAsync(lease.Value);
    }

    /// <summary>A new client knows nothing about the members, as with each run of kvctl.</summary>
    private static async Task LogInAndWriteAsync(KvClientOptions options)
    {
        using var client = new KvClient(options);
        await client.Kv.PutAsync("key", "value");
    }
}
