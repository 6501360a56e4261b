using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvStore.Grpc;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Finds the members of a new cluster in DNS, as etcd does: in the SRV records of _etcd-server-ssl._tcp and
/// _etcd-server._tcp under a domain. A record with an address that this member advertises is its own. Other members get
/// their address as a name, until they publish their real one.
/// </summary>
internal sealed class SrvDiscovery(DnsServiceLookup lookup, ILogger logger, TimeProvider time)
{
    /// <summary>
    /// How long to retry a DNS query that is refused or unanswered, because the name server may be starting too. etcd
    /// retries host names equally long. systemd's default start timeout is three times as long.
    /// </summary>
    private static readonly TimeSpan _retryTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The backoff before the second attempt. It doubles each time.</summary>
    private static readonly TimeSpan _firstBackoff = TimeSpan.FromSeconds(1);

    private static readonly (string Scheme, string Service)[] _services =
    [
        ("https", "etcd-server-ssl"),
        ("http", "etcd-server"),
    ];

    /// <exception cref="StartException">There are no records, or none for this member.</exception>
    public async Task<IReadOnlyDictionary<string, IReadOnlyList<string>>> FindAsync(
        ServerOptions options,
        SrvDomain domain,
        CancellationToken stop
    )
    {
        var started = time.GetTimestamp();
        for (var backoff = _firstBackoff; ; backoff *= 2)
        {
            try
            {
                return await ResolveAsync(options, domain, stop);
            }
            catch (IOException unanswered)
            {
                var left = _retryTimeout - time.GetElapsedTime(started);
                if (left <= TimeSpan.Zero)
                    throw new StartException(
                        $"--discovery-srv: {domain.Name} has no SRV records of members: {unanswered.Message}",
                        unanswered
                    );
                backoff = backoff < left ? backoff : left;
                logger.Warn(
                    "failed to resolve during SRV discovery",
                    ("domain", domain.Name),
                    ("error", unanswered.Message),
                    ("backoff", backoff)
                );
                await Task.Delay(backoff, time, stop);
            }
        }
    }

    /// <exception cref="IOException">No name server answers.</exception>
    private async Task<IReadOnlyDictionary<string, IReadOnlyList<string>>> ResolveAsync(
        ServerOptions options,
        SrvDomain domain,
        CancellationToken stop
    )
    {
        var own = new HashSet<string>(StringComparer.Ordinal);
        foreach (var url in options.AdvertisePeer)
        {
            var endpoint = ServerUrl.Parse("initial-advertise-peer-urls", url);
            foreach (var address in await AddressesAsync(endpoint.Host, stop))
                own.Add(Key(endpoint.Scheme, address, endpoint.Port));
        }

        var cluster = new Dictionary<string, List<string>>(StringComparer.Ordinal);
        IOException? noAnswer = null;
        var problem = "";
        foreach (var (scheme, service) in _services)
        {
            try
            {
                foreach (var record in await lookup.FindAsync($"_{service}{domain.Suffix}._tcp.{domain.Name}", stop))
                    await AddAsync(cluster, own, scheme, record, options.Name, stop);
            }
            // Keep going: one of the two SRV services is enough.
            catch (IOException unanswered)
            {
                noAnswer = unanswered;
            }
            catch (InvalidDataException invalid)
            {
                problem = ": " + invalid.Message;
            }
        }

        if (cluster.Count == 0 && noAnswer is not null)
            throw new IOException(noAnswer.Message, noAnswer);
        if (cluster.Count == 0)
            throw new StartException($"--discovery-srv: {domain.Name} has no SRV records of members{problem}");
        if (!cluster.ContainsKey(options.Name))
            throw new StartException($"cannot find local etcd member \"{options.Name}\" in SRV records");
        return cluster.ToDictionary(
            entry => entry.Key,
            entry => (IReadOnlyList<string>)entry.Value.Order(StringComparer.Ordinal).ToArray(),
            StringComparer.Ordinal
        );
    }

    private async Task AddAsync(
        Dictionary<string, List<string>> cluster,
        HashSet<string> own,
        string scheme,
        ServiceRecord record,
        string name,
        CancellationToken stop
    )
    {
        var target = string.Create(CultureInfo.InvariantCulture, $"{scheme}://{record.Target}:{record.Port}");
        if (!MemberUrl.TryRead(target, out var url, out var problem))
        {
            logger.Warn(
                "ignoring an SRV record with an invalid target",
                ("target", record.Target),
                ("port", record.Port),
                ("error", problem)
            );
            return;
        }

        var addresses = await AddressesAsync(record.Target, stop);
        var isOwn = addresses.Any(address => own.Contains(Key(scheme, address, record.Port)));
        var key = isOwn ? name : string.Create(CultureInfo.InvariantCulture, $"{record.Target}:{record.Port}");
        if (!cluster.TryGetValue(key, out var urls))
        {
            urls = [];
            cluster.Add(key, urls);
        }

        urls.Add(url.Text);
    }

    /// <summary>
    /// Empty if the name does not resolve. The member may not be running yet, but still belongs to the cluster.
    /// </summary>
    private static async Task<IPAddress[]> AddressesAsync(string host, CancellationToken stop)
    {
        // .NET cannot look up 0.0.0.0 and [::].
        if (IPAddress.TryParse(host, out var literal))
            return [literal];
        try
        {
            return await Dns.GetHostAddressesAsync(host, stop);
        }
        catch (Exception failure) when (failure is SocketException or ArgumentException)
        {
            return [];
        }
    }

    private static string Key(string scheme, IPAddress address, int port) =>
        string.Create(CultureInfo.InvariantCulture, $"{scheme} {address} {port}");
}
