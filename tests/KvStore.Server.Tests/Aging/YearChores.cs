using Google.Protobuf;
using KvStore.Client;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>What clients and operators do to a cluster in a year.</summary>
internal sealed class YearChores(AgingCluster cluster)
{
    private const int Daily = 365;
    private const int EveryFiveMinutes = Daily * 24 * 12;

    /// <summary>A megabyte a second, which replaces the long-lived values of every shape many times.</summary>
    private const long WrittenBytes = 3_600_000_000;

    private int _leases;
    private int _restarts;

    public Chore[] For(DataShape shape, ShapedWriter writer) =>
        [
            new("transactions", (int)(WrittenBytes / shape.TxnBytes), () => writer.WriteAsync(cluster.Client))
            {
                BurstSteps = shape.BurstTxns,
            },
            new("compactions", EveryFiveMinutes, () => ShapedWriter.CompactAsync(cluster.Client)),
            new("leases", EveryFiveMinutes, UseLeaseAsync),
            new("logins with a watch on a new connection", EveryFiveMinutes, ReconnectAsync),
            new("backups", Daily, () => cluster.BackUpAsync(cluster.Oldest)),
            // Every second transfer meets a restart, which may be that of its target.
            new("transfers of leadership", Daily, () => AgingCluster.RetryAsync(MoveLeaderAsync)),
            new("restarts", Daily / 2, RestartAsync),
        ];

    /// <summary>Every second lease is revoked, and the others expire.</summary>
    private async Task UseLeaseAsync()
    {
        var client = cluster.Client;
        var lease = await client.Lease.GrantAsync(new LeaseGrantRequest { TTL = 3 });
        var key = ByteString.CopyFromUtf8($"/leased-{++_leases}/key");
        await client.Kv.PutAsync(new PutRequest { Key = key, Lease = lease.ID });
        await client.Lease.KeepAliveOnceAsync(lease.ID);
        if (_leases % 2 == 0)
            await client.Lease.RevokeAsync(new LeaseRevokeRequest { ID = lease.ID });
    }

    /// <summary>The watch begins in the past, like that of a client which has lost its connection.</summary>
    private async Task ReconnectAsync()
    {
        using var timeout = new CancellationTokenSource(Timeouts.Shortest);
        using var client = cluster.Connect(cluster.Oldest);
        var put = await client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("watched") });
        var options = new WatchOptions { From = new Revision(put.Header.Revision) };
        try
        {
            await using var watch = await client.Watch.StartAsync("watched", options, timeout.Token);
            await watch.ReadAsync(timeout.Token);
        }
        catch (CompactedException)
        {
            // A compaction came first, which is a right answer, too.
        }
    }

    private async Task MoveLeaderAsync()
    {
        var members = (await cluster.Client.Cluster.ListAsync(new MemberListRequest())).Members.ToList();
        var status = await Until.ResultAsync(
            () => cluster.Client.Maintenance.StatusAsync(),
            static status => status.Leader != 0
        );
        var leader = members.FindIndex(member => member.ID == status.Leader);
        var next = (leader + 1) % members.Count;
        using var client = cluster.Connect(cluster.Processes.Members.Single(one => one.Name == members[leader].Name));
        await client.Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = members[next].ID });
    }

    private Task RestartAsync()
    {
        _restarts++;
        return AgingCluster.RestartAsync(cluster.Processes.Members[1 + (_restarts % 2)], kills: _restarts % 3 == 0);
    }
}
