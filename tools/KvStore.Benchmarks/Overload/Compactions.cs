using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Keeps the store small under a load that writes tens of megabytes a second.</summary>
internal static class Compactions
{
    private const string Path = "/etcdserverpb.KV/Compact";

    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private static readonly CallOptions _options = new() { Timeout = TimeSpan.FromSeconds(10) };

    /// <summary>
    /// Compacts at each interval to the revision of the interval before, as Kubernetes does. So the first call only
    /// notes the revision.
    /// </summary>
    public static RepeatedCall Start(GrpcChannel channel, OverloadGenerator generator, TimeSpan interval)
    {
        long compacted = 0;
        long next = 0;
        return new RepeatedCall("compactions", interval, async () =>
        {
            var request = new CompactionRequest { Revision = next };
            next = generator.Revision;
            if (request.Revision <= compacted)
                return;
            compacted = request.Revision;
            await channel.UnaryAsync(Path, request, CompactionResponse.Parser, _options);
        });
    }

    /// <summary>Compacts all history, and waits until the member has deleted it.</summary>
    public static Task FinishAsync(GrpcChannel channel, OverloadGenerator generator)
    {
        var request = new CompactionRequest { Revision = generator.Revision, Physical = true };
        var patient = new CallOptions { Timeout = TimeSpan.FromMinutes(5) };
        return channel.UnaryAsync(Path, request, CompactionResponse.Parser, patient);
    }
}
