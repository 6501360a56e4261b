using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Keeps the store small under a load that writes tens of megabytes a second.</summary>
internal static class Compactions
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private static readonly CallOptions _options = new() { Timeout = TimeSpan.FromSeconds(10) };

    /// <summary>Compacts at each interval to the revision of the interval before, as Kubernetes does.</summary>
    public static RepeatedCall Start(GrpcChannel channel, OverloadGenerator generator)
    {
        long compacted = 0;
        long next = 1;
        return new RepeatedCall("compactions", Interval, async () =>
        {
            var request = new CompactionRequest { Revision = next };
            next = generator.Revision;
            if (request.Revision <= compacted)
                return;
            compacted = request.Revision;
            await channel.UnaryAsync("/etcdserverpb.KV/Compact", request, CompactionResponse.Parser, _options);
        });
    }
}
