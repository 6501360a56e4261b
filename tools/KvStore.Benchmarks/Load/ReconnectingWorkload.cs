using KvStore.Load;
using KvStore.Primitives;

namespace KvStore.Benchmarks;

/// <summary>Makes each call of another workload on a new connection to the first member, as scripts do.</summary>
internal sealed class ReconnectingWorkload(MeasuredCluster cluster, IWorkload calls) : IWorkload
{
    public string Name => "connections";

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) => new Client(cluster, calls, random);

    private sealed class Client(MeasuredCluster cluster, IWorkload calls, Prng random) : ILoadClient
    {
        public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
        {
            using var channels = new Channels(cluster, connections: 1, members: 1);
            var plan = new LoadPlan { Channels = channels.All, Clients = 1 };
            using var client = calls.ClientOf(0, plan, random);
            return await client.CallAsync(cancellationToken);
        }

        public void Dispose() { }
    }
}
