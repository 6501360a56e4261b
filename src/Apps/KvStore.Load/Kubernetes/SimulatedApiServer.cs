using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Load;

/// <summary>Makes one API server's scheduled calls, and measures those that succeed. Thread-safe.</summary>
internal sealed class SimulatedApiServer
{
    private readonly KubernetesTally _tally;
    private readonly ObjectWriter _writer;
    private readonly Dictionary<KubernetesResource, ResourceWatch> _watches;
    private long _revisionToCompact;

    public SimulatedApiServer(int number, KubernetesPlan plan, KubernetesResources resources, KubernetesTally tally)
    {
        _tally = tally;
        Link = new ServerLink(number, plan);
        Leases = new EventLeases(Link);
        Lister = new ResourceLister(Link, plan);
        _writer = new ObjectWriter(Link, Leases, tally);
        _watches = resources.Watched.ToDictionary(
            static resource => resource,
            resource => new ResourceWatch(number, resource, Link, plan, tally)
        );
    }

    public ServerLink Link { get; }

    public EventLeases Leases { get; }

    public ResourceLister Lister { get; }

    public IEnumerable<ResourceWatch> Watches => _watches.Values;

    /// <summary>Opens the connections in turn, so that no call of the load waits for a handshake.</summary>
    public async Task ConnectAsync(KubernetesResources resources, CancellationToken cancellationToken)
    {
        foreach (var resource in resources.All)
            await Link.RevisionAsync(resource, cancellationToken);
    }

    public async Task CallAsync(DueCall call, long due, CancellationToken cancellationToken)
    {
        var resource = call.Resource;
        var (timed, work) = call.Kind switch
        {
            DueKind.Put or DueKind.Delete => (Timed.Write, _writer.WriteAsync(call, due)),
            DueKind.Read => (Timed.Read, ReadAsync(resource, call.Number, cancellationToken)),
            DueKind.Progress => (Timed.Progress, ProgressAsync(resource, cancellationToken)),
            DueKind.Count => (
                Timed.Count,
                Link.RangeAsync(
                    resource,
                    new RangeRequest
                    {
                        Key = resource.Prefix,
                        RangeEnd = resource.End,
                        CountOnly = true,
                    },
                    cancellationToken
                )
            ),
            DueKind.List => (Timed.List, Lister.ListAsync(resource, static _ => { }, cancellationToken)),
            _ => ((Timed?)null, CompactAsync(resource, due, cancellationToken)),
        };
        await work;
        if (timed is { } row)
            _tally.Record(row, due);
    }

    public Task WatchAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(Watches.Select(watch => watch.RunAsync(cancellationToken)));

    /// <summary>
    /// Simulates a restart: after <paramref name="restartAfter"/>, ends all watches, lists all resources at once, and
    /// resumes the watches.
    /// </summary>
    public async Task WatchWithRestartAsync(TimeSpan restartAfter, CancellationToken cancellationToken)
    {
        using var firstLife = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        firstLife.CancelAfter(restartAfter);
        await WatchAsync(firstLife.Token);
        try
        {
            await Task.WhenAll(
                _watches.Keys.Select(resource => Lister.ListAsync(resource, static _ => { }, cancellationToken))
            );
        }
        catch (Exception ended)
            when (ended is GrpcException or OperationCanceledException && cancellationToken.IsCancellationRequested)
        {
            return;
        }
        catch (GrpcException failed)
        {
            _tally.Failed("list after the restart", failed);
        }

        await WatchAsync(cancellationToken);
    }

    private async Task ReadAsync(KubernetesResource resource, long number, CancellationToken cancellationToken)
    {
        var before = resource.Keys[number];
        var answer = await Link.RangeAsync(
            resource,
            new RangeRequest { Key = resource.KeyOf(number) },
            cancellationToken
        );
        resource.Keys.CheckRead(
            number,
            before,
            answer.Kvs is [var pair] ? resource.VersionOf(pair.ModRevision, pair.Value.Span) : default
        );
    }

    private async Task ProgressAsync(KubernetesResource resource, CancellationToken cancellationToken)
    {
        var revision = await Link.RevisionAsync(resource, cancellationToken);
        await _watches[resource].ReachAsync(revision, cancellationToken);
    }

    /// <summary>
    /// Compacts to the store revision that was read in the previous call of this method. The first call only reads the
    /// revision, and is not measured.
    /// </summary>
    private async Task CompactAsync(KubernetesResource resource, long due, CancellationToken cancellationToken)
    {
        var now = await Link.RevisionAsync(resource, cancellationToken);
        if (Interlocked.Exchange(ref _revisionToCompact, now) is not (> 0 and var earlier))
            return;
        await Link.CompactAsync(earlier, cancellationToken);
        _tally.Record(Timed.Compaction, due);
    }
}
