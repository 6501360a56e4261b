using KvStore.Grpc.Client;

namespace KvStore.Benchmarks;

/// <summary>Connections to the first members of a cluster in turn.</summary>
internal sealed class Channels(MeasuredCluster cluster, int connections, int members) : IDisposable
{
    public IReadOnlyList<GrpcChannel> All { get; } =
    [
        .. Enumerable
            .Range(0, connections)
            .Select(number => new GrpcChannel(
                cluster.Urls[number % members],
                new GrpcChannelOptions { Tls = cluster.Certificates?.ClientOptions }
            )),
    ];

    public void Dispose()
    {
        foreach (var channel in All)
            channel.Dispose();
    }
}
