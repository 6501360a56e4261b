using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Server;

/// <summary>
/// Refuses to start a member without data while another member of its cluster still runs etcd. If the wrong volumes
/// were mounted, two such members would otherwise form an empty cluster with the IDs of the real one, and accept
/// writes.
/// </summary>
internal static class EtcdPeers
{
    /// <exception cref="StartException">etcd answers at a peer URL of another member of --initial-cluster.</exception>
    public static async Task RefuseAsync(
        ServerOptions options,
        TlsClientOptions? tls,
        TimeSpan timeout,
        CancellationToken stop
    )
    {
        var urls = options
            .InitialCluster.Where(entry => entry.Key != options.Name)
            .SelectMany(entry => entry.Value)
            .ToList();
        var answers = await Task.WhenAll(urls.Select(url => IsEtcdAsync(url, tls, timeout, stop)));
        if (Array.IndexOf(answers, true) is >= 0 and var found)
        {
            throw new StartException(
                $"etcd runs at {urls[found]}, and this member has no data in {options.DataDirectory}; KvStore cannot join etcd: "
                    + "start it on the data directory of the etcd member that it replaces (is its disk mounted?)"
            );
        }
    }

    /// <summary>Probes /members, where etcd lists its members and KvStore answers 404.</summary>
    private static async Task<bool> IsEtcdAsync(
        string url,
        TlsClientOptions? tls,
        TimeSpan timeout,
        CancellationToken stop
    )
    {
        try
        {
            var name = EndpointName.OfMember(url);
            using var channel = new GrpcChannel([name], new GrpcChannelOptions { Tls = tls });
            using var members = JsonDocument.Parse(
                await DialLimit.RunAsync(
                    [name],
                    timeout,
                    limit => channel.GetTextAsync("/members", options: null, limit),
                    stop
                )
            );
            return members.RootElement.ValueKind == JsonValueKind.Array;
        }
        catch (Exception other) when (other is GrpcException or JsonException)
        {
            stop.ThrowIfCancellationRequested();
            return false;
        }
    }
}
