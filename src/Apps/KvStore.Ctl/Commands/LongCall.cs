using KvStore.Client;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Makes a call whose duration grows with the store, such as a hash or a defragmentation. The call has no timeout.
/// Short probes with the usual timeout run beside it, and end it if the member is frozen or unreachable.
/// </summary>
/// <param name="client">Sends the probes. The call itself uses a client with the same options.</param>
internal sealed class LongCall(KvClient client)
{
    private static readonly TimeSpan _probeInterval = TimeSpan.FromSeconds(1);

    /// <summary>Whether the call also ends when the cluster has no leader.</summary>
    public bool NeedsLeader { get; init; }

    /// <summary>
    /// Shows `activity` and the elapsed time as progress. If `--command-timeout` is given, that timeout limits the
    /// call, and no probes are sent.
    /// </summary>
    public Task<T> RunAsync<T>(Invocation call, string activity, Func<KvClient, CancellationToken, Task<T>> send)
    {
        var work = call.IsGiven(GlobalFlags.CommandTimeoutFlag)
            ? send(client, call.Stopping)
            : RunAsync(send, call.Stopping);
        return call.Progress.WhileAsync(work, ProgressLine.Elapsed(activity));
    }

    public async Task<T> RunAsync<T>(Func<KvClient, CancellationToken, Task<T>> send, CancellationToken stopping)
    {
        // The first probe comes before the call, because it logs in, and etcd accepts no log-in while it defragments.
        await ProbeAsync(stopping);
        using var unlimited = new KvClient(client.Options with { CallTimeout = null });
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var answer = send(unlimited, ending.Token);
        var probes = KeepProbingAsync(ending.Token);
        var first = await Task.WhenAny(answer, probes);
        await ending.CancelAsync();
        await Task.WhenAll(answer, probes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first;
        return await answer;
    }

    private async Task KeepProbingAsync(CancellationToken ending)
    {
        while (true)
        {
            await Task.Delay(_probeInterval, ending);
            await ProbeAsync(ending);
        }
    }

    /// <summary>
    /// Asks for the member list, which etcd has in memory. A request for etcd's status would wait for a running
    /// defragmentation.
    /// </summary>
    private async Task ProbeAsync(CancellationToken ending)
    {
        try
        {
            var list = await client.Cluster.ListAsync(new MemberListRequest { Linearizable = NeedsLeader }, ending);
            // A gRPC proxy lists itself, without an ID, and does not ask a member.
            if (list.Members.Any(static member => member.ID == 0))
                await ProbeThroughProxyAsync(ending);
        }
        catch (GrpcException refused) when (IsAnswer(refused))
        {
            // A refusal also proves that the member runs.
        }
    }

    /// <summary>Sends a request that a gRPC proxy must pass on to a member.</summary>
    private async Task ProbeThroughProxyAsync(CancellationToken ending)
    {
        if (NeedsLeader)
            await client.Kv.CountAsync("health", cancellationToken: ending);
        else
            await client.Maintenance.StatusAsync(ending);
    }

    private static bool IsAnswer(GrpcException failure) =>
        !failure.IsOfLogIn && (failure.IsOfLearner() || !failure.IsOutage());
}
