using KvStore.Primitives;

namespace KvStore.Load;

/// <summary>
/// All calls of a run in the order of their times. They depend only on the plan, never on how fast the cluster answers.
/// </summary>
internal sealed class KubernetesSchedule(KubernetesPlan plan, KubernetesResources resources)
{
    private const int Servers = KubernetesModel.ApiServers;
    private const int ConflictsInHundred = 1;
    private const int ProgressPerServerAndSecond = 10;

    /// <summary>Kubernetes counts every minute and compacts every five.</summary>
    private const int CountsPerPeriod = 5;

    private readonly KubernetesModel _model = plan.Model;
    private readonly Prng _random = new(plan.Seed);

    /// <summary>The calls in order of their due time. Enumerate the result only once.</summary>
    public IEnumerable<DueCall> Calls()
    {
        var next = new PriorityQueue<IEnumerator<DueCall>, TimeSpan>();
        foreach (var series in Series().Select(static calls => calls.GetEnumerator()))
        {
            if (series.MoveNext())
                next.Enqueue(series, series.Current.At);
        }
        while (next.TryDequeue(out var series, out var at) && at < plan.WarmUp + plan.Duration)
        {
            yield return series.Current;
            if (series.MoveNext())
                next.Enqueue(series, series.Current.At);
        }
    }

    private IEnumerable<IEnumerable<DueCall>> Series() =>
        [
            AtRate(_model.LeasesPerSecond, (turn, _) => Put(resources.Leases, turn % _model.Nodes)),
            AtRate(_model.StatusesPerSecond, (turn, _) => Put(resources.Nodes, turn % _model.Nodes)),
            AtRate(_model.PodsPerSecond * KubernetesModel.WritesPerPod, (turn, _) => PodWrite(turn)),
            AtRate(_model.EventsPerSecond, (turn, _) => Put(resources.Events, _model.Events + turn)),
            AtRate(_model.OthersPerSecond, (_, _) =>
                Put(AnyOf(resources.Others), Below(_model.ObjectsPerOtherResource))
            ),
            AtRate(_model.ReadsPerSecond, (_, at) => Read(at)),
            AtRate(Servers * ProgressPerServerAndSecond, (_, _) =>
                new DueCall(DueKind.Progress, AnyOf(resources.Watched))
            ),
            AtRate(Servers * CountsPerPeriod / plan.Period.TotalSeconds, (_, _) =>
                new DueCall(DueKind.Count, resources.Events)
            ),
            Compactions(),
            .. from server in Enumerable.Range(0, Servers)
            from resource in resources.Watched
            select Lists(server, resource),
        ];

    /// <summary>Evenly spaced calls, which the API servers make in turn.</summary>
    private static IEnumerable<DueCall> AtRate(double perSecond, Func<long, TimeSpan, DueCall> callOf)
    {
        for (long turn = 0; ; turn++)
        {
            var at = TimeSpan.FromSeconds(turn / perSecond);
            yield return callOf(turn, at) with
            {
                At = at,
                Server = (int)(turn % Servers),
            };
        }
    }

    /// <summary>
    /// The next pod write. Each cycle creates a pod, updates five that are one to five seconds old, and deletes the
    /// oldest.
    /// </summary>
    private DueCall PodWrite(long turn)
    {
        var (round, step) = Math.DivRem(turn, KubernetesModel.WritesPerPod);
        if (step == KubernetesModel.WritesPerPod - 1)
            return Put(resources.Pods, round) with { Kind = DueKind.Delete };
        var newerPods = step * (long)Math.Ceiling(_model.PodsPerSecond);
        return Put(resources.Pods, _model.Pods + round - newerPods);
    }

    private DueCall Put(KubernetesResource resource, long number) =>
        new(DueKind.Put, resource, number) { Conflicts = _random.Chance(ConflictsInHundred, 100) };

    private DueCall Read(TimeSpan at) =>
        _random.Below(4) switch
        {
            0 => new(DueKind.Read, resources.Leases, Below(_model.Nodes)),
            1 => new(DueKind.Read, resources.Nodes, Below(_model.Nodes)),
            2 => new(DueKind.Read, resources.Pods, (long)(at.TotalSeconds * _model.PodsPerSecond) + Below(_model.Pods)),
            _ => new(DueKind.Read, AnyOf(resources.Others), Below(_model.ObjectsPerOtherResource)),
        };

    /// <summary>
    /// One compaction call per period. The first only notes the revision to which the second compacts.
    /// </summary>
    private IEnumerable<DueCall> Compactions()
    {
        for (var at = plan.WarmUp; ; at += plan.Period)
            yield return new DueCall(DueKind.Compact, resources.Leases) { At = at };
    }

    /// <summary>One list in the first period, and then one every 1 to 1.5 periods.</summary>
    private IEnumerable<DueCall> Lists(int server, KubernetesResource resource)
    {
        for (var at = plan.WarmUp + Below(plan.Period); ; at += plan.Period + Below(plan.Period / 2))
            yield return new DueCall(DueKind.List, resource) { At = at, Server = server };
    }

    private KubernetesResource AnyOf(IReadOnlyList<KubernetesResource> some) => some[_random.Below(some.Count)];

    private long Below(long count) => (long)_random.Below((ulong)count);

    private TimeSpan Below(TimeSpan time) => TimeSpan.FromTicks(Below(time.Ticks));
}

/// <summary>One call of the schedule.</summary>
/// <param name="Kind">What the API server does.</param>
/// <param name="Resource">The resource that it concerns.</param>
/// <param name="Number">The object of a put, a delete or a read.</param>
internal readonly record struct DueCall(DueKind Kind, KubernetesResource Resource, long Number = 0)
{
    /// <summary>When the call is due, counted from the start of the warm-up.</summary>
    public TimeSpan At { get; init; }

    public int Server { get; init; }

    /// <summary>
    /// True if the write first compares a wrong revision, as an API server with an outdated cache does.
    /// </summary>
    public bool Conflicts { get; init; }
}

internal enum DueKind
{
    Put,
    Delete,
    Read,

    /// <summary>Asks for the revision, and waits until a watch has reached it.</summary>
    Progress,
    Count,
    List,
    Compact,
}
