using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>
/// Renews a lease for each client, with a new stream for each renewal. So does KeepAliveOnce of etcd's Go client, which
/// etcd's load generator calls.
/// </summary>
internal sealed class RenewalWorkload : IWorkload
{
    private const string Service = "/etcdserverpb.Lease/";

    private LeaseGrantResponse[] _leases = [];

    public string Name => "renewals";

    public async Task PrepareAsync(LoadPlan plan, CancellationToken cancellationToken)
    {
        var grant = new LeaseGrantRequest { TTL = 3600 };
        Task<LeaseGrantResponse> GrantAsync(GrpcChannel channel) =>
            channel.UnaryAsync(
                Service + "LeaseGrant",
                grant,
                LeaseGrantResponse.Parser,
                ClusterLoad.Options,
                cancellationToken
            );

        _leases = await Task.WhenAll(Enumerable.Range(0, plan.Clients).Select(plan.ChannelOf).Select(GrantAsync));
    }

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) =>
        new Client(plan.ChannelOf(number), new LeaseKeepAliveRequest { ID = _leases[number].ID });

    private sealed class Client(GrpcChannel channel, LeaseKeepAliveRequest renewal) : ILoadClient
    {
        public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
        {
            using var stream = channel.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
                Service + "LeaseKeepAlive",
                LeaseKeepAliveResponse.Parser,
                ClusterLoad.Options,
                cancellationToken
            );
            await stream.WriteAsync(renewal, CancellationToken.None);
            if (!await stream.MoveNextAsync(CancellationToken.None) || stream.Current.TTL <= 0)
                throw new GrpcException(StatusCode.NotFound, "the lease was not renewed");
            await stream.CompleteAsync();
            return 0;
        }

        public void Dispose() { }
    }
}
