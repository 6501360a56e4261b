namespace KvStore.Load;

/// <summary>
/// The stored data and the request rates of a busy Kubernetes cluster. The rates for nodes follow from Kubernetes'
/// defaults. The rates for pods, events, other objects and reads are assumptions: they grow in proportion up to 5,000
/// nodes, and more slowly beyond, except for reads.
/// </summary>
internal sealed record KubernetesModel
{
    public const int NodesMax = 100_000;

    /// <summary>Each API server makes a third of the calls, and watches every resource except events.</summary>
    public const int ApiServers = 3;

    /// <summary>Node leases, nodes, pods, events and the other resources.</summary>
    public const int Resources = 4 + OtherResources;

    /// <summary>Together with node leases, nodes and pods, these make 60 watched resources.</summary>
    internal const int OtherResources = 57;

    internal const int LeaseBytes = 870;
    internal const int NodeBytes = 10_000;
    internal const int PodBytes = 10_000;
    internal const int EventBytes = 700;
    internal const int OtherBytes = 4_000;

    /// <summary>A pod is created, updated five times and deleted.</summary>
    internal const int WritesPerPod = 7;

    /// <summary>The API server's default for `--event-ttl`.</summary>
    internal const int EventSeconds = 3600;

    private const int LargestSupportedNodes = 5_000;
    private const int TenfoldNodes = 50_000;
    private const int EventsPerPod = 5;

    private KubernetesModel() { }

    public int Nodes { get; private init; }

    public long StoredKeys => (2L * Nodes) + Pods + Events + (OtherResources * ObjectsPerOtherResource);

    /// <summary>The size of the values, without history.</summary>
    public long StoredBytes =>
        ((long)Nodes * (LeaseBytes + NodeBytes))
        + (Pods * PodBytes)
        + (Events * EventBytes)
        + (OtherResources * ObjectsPerOtherResource * OtherBytes);

    public double WritesPerSecond =>
        LeasesPerSecond + StatusesPerSecond + (WritesPerPod * PodsPerSecond) + EventsPerSecond + OthersPerSecond;

    public double WrittenBytesPerSecond =>
        (LeasesPerSecond * LeaseBytes)
        + (StatusesPerSecond * NodeBytes)
        + ((WritesPerPod - 1) * PodsPerSecond * PodBytes)
        + (EventsPerSecond * EventBytes)
        + (OthersPerSecond * OtherBytes);

    internal long Pods { get; init; }

    internal long Events { get; init; }

    internal long ObjectsPerOtherResource => (Nodes + OtherResources - 1) / OtherResources;

    internal double LeasesPerSecond { get; init; }

    internal double StatusesPerSecond => Nodes / 300.0;

    /// <summary>Pods created per second. As many old pods are deleted.</summary>
    internal double PodsPerSecond { get; init; }

    internal double EventsPerSecond => EventsPerPod * PodsPerSecond;

    internal double OthersPerSecond => PodsPerSecond;

    internal double ReadsPerSecond { get; init; }

    public static KubernetesModel Of(int nodes)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(nodes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, NodesMax);
        double Scaled(double atLargestSupported, double atTenfold)
        {
            if (nodes <= LargestSupportedNodes)
                return atLargestSupported * nodes / LargestSupportedNodes;
            var growth = atTenfold - atLargestSupported;
            var extraNodes = nodes - LargestSupportedNodes;
            return atLargestSupported + (growth * extraNodes / (TenfoldNodes - LargestSupportedNodes));
        }
        var podsPerSecond = Scaled(50, 200);
        return new KubernetesModel
        {
            Nodes = nodes,
            Pods = (long)Math.Round(Scaled(150_000, 500_000)),
            Events = (long)Math.Round(podsPerSecond * EventsPerPod * EventSeconds),
            LeasesPerSecond = nodes / 10.0,
            PodsPerSecond = podsPerSecond,
            ReadsPerSecond = Scaled(200, 2_000),
        };
    }
}
