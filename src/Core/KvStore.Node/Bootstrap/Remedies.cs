namespace KvStore.Node;

/// <summary>The ends of the messages with which a member's data is refused.</summary>
public static class Remedies
{
    /// <summary>
    /// The member cannot know whether the others have a majority, and removing it needs one. So this names both ways.
    /// </summary>
    public const string Rejoin =
        "remove the member from the cluster and add it again with an empty data directory. If the other members have no majority, "
        + "stop all, and run \"kvctl member recover\" for the one with the newest data (--dry-run shows what each has), or restore a backup";

    /// <summary>For any damage that a start finds. The log and the store know nothing of clusters.</summary>
    public static string AddedTo(string damage) =>
        damage.Contains("restore", StringComparison.Ordinal) ? damage : $"{damage}; {Rejoin}";
}
