using KvStore.Grpc.Client;

namespace KvStore.Load;

internal sealed record KubernetesPlan
{
    /// <summary>
    /// The usual length of a run, in compaction periods. The second compaction is the first that finds history to
    /// delete, and it needs time to finish.
    /// </summary>
    public const double UsualPeriods = 2.5;

    public required KubernetesModel Model { get; init; }

    /// <summary>The prefix of all keys. Not empty.</summary>
    public required string Prefix { get; init; }

    /// <summary>
    /// The connections for calls that belong to no resource, such as compactions. Each leads to one member. The three
    /// simulated API servers start on the first three connections.
    /// </summary>
    public required IReadOnlyList<GrpcChannel> Channels { get; init; }

    /// <summary>
    /// Sets of connections to the same members as <see cref="Channels"/>, which the resources take in turn. With
    /// <see cref="KubernetesModel.Resources"/> sets, an API server has a connection for each resource, like a real one.
    /// </summary>
    public required IReadOnlyList<IReadOnlyList<GrpcChannel>> ResourceChannels { get; init; }

    public required CallOptions Options { get; init; }

    /// <summary>
    /// The time between compactions: five minutes in Kubernetes. The intervals of lists and counts scale with it.
    /// </summary>
    public required TimeSpan Period { get; init; }

    /// <summary>The measured time.</summary>
    public required TimeSpan Duration { get; init; }

    /// <summary>How long the load runs before it is measured. Failures and faults count in this time, too.</summary>
    public required TimeSpan WarmUp { get; init; }

    /// <summary>When the first API server restarts, counted from the start of the warm-up. Null: never.</summary>
    public TimeSpan? RestartAfter { get; init; }

    /// <summary>False: list with Range even if the cluster has RangeStream, as Kubernetes does before 1.37.</summary>
    public bool MayUseRangeStream { get; init; } = true;

    public ulong Seed { get; init; } = 1;

    /// <summary>
    /// Called with true when the measured time begins, and with false when its calls have ended. The schedule waits for
    /// the callback.
    /// </summary>
    public Action<bool>? OnMeasuring { get; init; }

    internal IReadOnlyList<GrpcChannel> ChannelsOf(KubernetesResource resource) =>
        ResourceChannels[resource.Index % ResourceChannels.Count];
}
