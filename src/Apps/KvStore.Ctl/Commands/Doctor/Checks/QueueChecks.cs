using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>Finds the clients whose calls wait long for their turn.</summary>
internal static class QueueChecks
{
    /// <summary>Shorter waits occur in any burst of calls.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromMilliseconds(500);

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        from reading in cluster.Readings
        where reading.Metrics is not null
        from wait in reading.Metrics!.All("kvstore_queue_longest_wait_seconds")
        where wait.Value >= _waitMax.TotalSeconds
        from busiest in reading.Metrics!.All("kvstore_queue_busiest_client_calls")
        where busiest.Label("queue") == wait.Label("queue")
        let client = busiest.Label("client") is { Length: > 0 } address ? address : "a Unix socket"
        select new Symptom(
            Ailment.CallsWait,
            Severity.Notice,
            cluster.NameOf(reading),
            $"{wait.Label("queue")} wait up to {Time(wait.Value)} for their turn; {Count(busiest.Value)} of them come from {client}.",
            "`kvctl top` shows all clients that wait. Let the busiest send less, or give the members faster disks or more processors."
        );
}
