using System.Text.Json;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Protocol.Starts;

namespace KvStore.Server;

/// <summary>
/// Finds members that still run etcd. If the wrong volumes were mounted, two members without data would otherwise form
/// an empty cluster with the IDs of the real one, and accept writes.
/// </summary>
internal static class EtcdPeers
{
    /// <summary>The other members of --initial-cluster at whose peer URLs etcd answers.</summary>
    public static async Task<IReadOnlyList<AskedPeer>> FindAsync(
        ServerOptions options,
        TlsClientOptions? tls,
        CancellationToken stop
    )
    {
        var timeout = Bootstrap.AnswerTimeout(options);
        async Task<AskedPeer?> AskAsync(string name, IReadOnlyList<string> urls)
        {
            var answers = await Task.WhenAll(urls.Select(url => IsEtcdAsync(url, tls, timeout, stop)));
            var report = new MemberReport { Kind = MemberReport.Types.Kind.Etcd };
            return answers.Contains(true) ? new AskedPeer(name, MemberIdentity.Ordered(urls), report) : null;
        }

        var others = options.InitialCluster.Where(entry => entry.Key != options.Name);
        var found = await Task.WhenAll(others.Select(entry => AskAsync(entry.Key, entry.Value)));
        return [.. found.OfType<AskedPeer>()];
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
