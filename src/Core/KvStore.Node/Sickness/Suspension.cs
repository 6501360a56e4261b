namespace KvStore.Node;

/// <summary>
/// A member without a vote cannot do its work, and must not stop the cluster for that. It refuses clients, and tells
/// its leader that it is sick, so it gets no snapshot and no vote. A voter is never suspended: it raises an alarm.
/// </summary>
/// <param name="Reason">For the operator, with the way out.</param>
/// <param name="TakesEntries">True if it goes on following the log, which may end the cause.</param>
public sealed record Suspension(string Reason, bool TakesEntries)
{
    /// <summary>The node finds this cause itself; its host tells it the others.</summary>
    public static Suspension ForDisk { get; } =
        new(
            "the leader's snapshot does not fit on its disk: free space there, or enlarge the disk",
            TakesEntries: true
        );
}
