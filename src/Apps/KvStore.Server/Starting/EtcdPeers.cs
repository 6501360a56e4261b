using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Server;

/// <summary>
/// Finds members that still run etcd. If the wrong volumes were mounted, two members without data would otherwise form
/// an empty cluster with the IDs of the real one, and accept writes.
/// </summary>
internal static class EtcdPeers
{
    /// <summary>Probes /members, where etcd lists its members and KvStore answers 404.</summary>
    public static async Task<bool> IsEtcdAsync(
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
