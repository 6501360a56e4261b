using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>
/// Keeps short leases alive by renewing them three times per TTL, as etcd's client does. Each connection of the load
/// generator has one lease, and so has each of some quiet connections.
/// </summary>
internal sealed class RenewedLeases(GrpcChannel granter) : IAsyncDisposable
{
    private const string Service = GrpcPaths.LeaseService;
    private const int LifetimeSeconds = 5;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(LifetimeSeconds / 3.0);

    private readonly Dictionary<long, string> _names = [];
    private readonly List<RepeatedCall> _renewals = [];

    public static async Task<RenewedLeases> StartAsync(
        IReadOnlyList<GrpcChannel> channels,
        IReadOnlyList<PutSender> senders
    )
    {
        var leases = new RenewedLeases(channels[0]);
        foreach (var (index, sender) in senders.Index())
            sender.KeepAlive(await leases.GrantAsync($"the lease on the load's connection {index}"), _interval);
        foreach (var (index, channel) in channels.Index())
        {
            var lease = await leases.GrantAsync($"the lease on the quiet connection {index}");
            leases._renewals.Add(new RepeatedCall("renewals", _interval, () => RenewAsync(channel, lease)));
        }

        return leases;
    }

    public async Task<string[]> LostAsync(CallOptions options)
    {
        var live = await granter.UnaryAsync(
            Service + "LeaseLeases",
            new LeaseLeasesRequest(),
            LeaseLeasesResponse.Parser,
            options
        );
        return [.. _names.Keys.Except(live.Leases.Select(static lease => lease.ID)).Select(lease => _names[lease])];
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var renewals in _renewals)
            await renewals.DisposeAsync();
    }

    private async Task<long> GrantAsync(string name)
    {
        var request = new LeaseGrantRequest { TTL = LifetimeSeconds };
        var lease = await granter.UnaryAsync(Service + "LeaseGrant", request, LeaseGrantResponse.Parser);
        _names.Add(lease.ID, name);
        return lease.ID;
    }

    private static async Task RenewAsync(GrpcChannel channel, long lease)
    {
        var options = new CallOptions { Timeout = TimeSpan.FromSeconds(LifetimeSeconds) };
        var request = new LeaseKeepAliveRequest { ID = lease };
        await channel.UnaryAsync(Service + "LeaseKeepAlive", request, LeaseKeepAliveResponse.Parser, options);
    }
}
