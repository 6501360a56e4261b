using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>
/// Renews leases as etcd's Go client does. Its KeepAliveOnce, which etcd's load generator calls, opens a stream for
/// each renewal. Its KeepAlive sends all renewals that are due on one stream, and then reads the answers. Each client
/// has its own leases.
/// </summary>
/// <param name="leasesOfClient">How many renewals one call sends.</param>
/// <param name="keepsStream">False: each call has a new stream.</param>
internal sealed class RenewalWorkload(int leasesOfClient, bool keepsStream) : IWorkload
{
    private const string Service = "/etcdserverpb.Lease/";

    private LeaseKeepAliveRequest[] _renewals = [];

    public string Name => "renewals";

    public async Task PrepareAsync(LoadPlan plan, CancellationToken cancellationToken)
    {
        var grant = new LeaseGrantRequest { TTL = 3600 };
        var granted = await Task.WhenAll(
            Enumerable
                .Range(0, plan.Clients * leasesOfClient)
                .Select(number =>
                    plan.ChannelOf(number)
                        .UnaryAsync(
                            Service + "LeaseGrant",
                            grant,
                            LeaseGrantResponse.Parser,
                            ClusterLoad.Options,
                            cancellationToken
                        )
                )
        );
        _renewals = [.. granted.Select(static lease => new LeaseKeepAliveRequest { ID = lease.ID })];
    }

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) =>
        new Client(
            plan.ChannelOf(number),
            _renewals[(number * leasesOfClient)..((number + 1) * leasesOfClient)],
            keepsStream
        );

    private sealed class Client(GrpcChannel channel, LeaseKeepAliveRequest[] renewals, bool keepsStream) : ILoadClient
    {
        private DuplexCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>? _stream;

        public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
        {
            _stream ??= channel.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
                Service + "LeaseKeepAlive",
                LeaseKeepAliveResponse.Parser,
                ClusterLoad.Options,
                cancellationToken
            );
            foreach (var renewal in renewals)
                await _stream.WriteAsync(renewal, CancellationToken.None);
            foreach (var renewal in renewals)
            {
                if (
                    !await _stream.MoveNextAsync(CancellationToken.None)
                    || _stream.Current is not { TTL: > 0 } answer
                    || answer.ID != renewal.ID
                )
                {
                    throw new GrpcException(StatusCode.NotFound, "the lease was not renewed");
                }
            }

            if (!keepsStream)
            {
                await _stream.CompleteAsync();
                Dispose();
            }

            return 0;
        }

        public void Dispose()
        {
            _stream?.Dispose();
            _stream = null;
        }
    }
}
