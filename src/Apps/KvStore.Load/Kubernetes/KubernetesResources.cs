namespace KvStore.Load;

internal sealed class KubernetesResources
{
    /// <summary><paramref name="length"/> is the length of the run with its warm-up.</summary>
    public KubernetesResources(KubernetesModel model, string prefix, TimeSpan length, KubernetesTally tally)
    {
        var count = 0;
        KubernetesResource Of(
            string name,
            int valueBytes,
            long stored,
            double addedPerSecond = 0,
            bool isEvents = false
        ) =>
            new(
                $"{prefix}{name}/",
                valueBytes,
                stored,
                (long)Math.Ceiling(addedPerSecond * length.TotalSeconds) + 1,
                isEvents,
                tally
            )
            {
                Index = count++,
            };
        Leases = Of("leases", KubernetesModel.LeaseBytes, model.Nodes);
        Nodes = Of("minions", KubernetesModel.NodeBytes, model.Nodes);
        Pods = Of("pods", KubernetesModel.PodBytes, model.Pods, model.PodsPerSecond);
        Events = Of("events", KubernetesModel.EventBytes, model.Events, model.EventsPerSecond, isEvents: true);
        Others =
        [
            .. Enumerable
                .Range(1, KubernetesModel.OtherResources)
                .Select(number => Of($"kind{number}", KubernetesModel.OtherBytes, model.ObjectsPerOtherResource)),
        ];
        Watched = [Leases, Nodes, Pods, .. Others];
        All = [.. Watched, Events];
    }

    /// <summary>
    /// The nodes' Lease objects. They are plain keys, and have nothing to do with the store's leases.
    /// </summary>
    public KubernetesResource Leases { get; }

    public KubernetesResource Nodes { get; }

    public KubernetesResource Pods { get; }

    public KubernetesResource Events { get; }

    public IReadOnlyList<KubernetesResource> Others { get; }

    public IReadOnlyList<KubernetesResource> Watched { get; }

    public IReadOnlyList<KubernetesResource> All { get; }
}
