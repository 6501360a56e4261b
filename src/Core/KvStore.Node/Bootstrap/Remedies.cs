using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// The advice that ends an error about a member's unusable data. Each names the way that loses least first: start all
/// members or make room, rebuild one member, export what can be read, and only then recover or restore.
/// </summary>
public static class Remedies
{
    /// <summary>
    /// The advice for a member with unusable data. It covers both cases, because this member cannot know whether the
    /// others have the majority needed to remove it, or all its writes.
    /// </summary>
    public const string Rejoin =
        "remove the member from the cluster and add it again with an empty data directory, but keep the old one. If the other members have no majority, "
        + "first start those that are down. Only if that fails, stop all, and run \"kvctl member recover\" for the one with the newest data (--dry-run shows what each has), or restore a backup";

    /// <summary>The advice for a cluster's only member, whose store is sound but ahead of its log.</summary>
    public const string RecoverAlone =
        "a loss of power does that under --unsafe-no-fsync. The store lists no other member. To continue with its keys, "
        + "run \"kvctl member recover\" with this member's --data-dir and any --wal-dir, and start again; or restore a backup";

    /// <summary>The advice for a damaged store that no peer can replace.</summary>
    public const string SaveReadableKeys =
        "stop this member, and save its readable keys with \"kvctl export --data-dir DIR\". Then run \"kvctl member recover\", "
        + "whose --dry-run lists the keys that it loses, or restore a backup";

    /// <summary>Follows the advice for a log that is missing or unusable.</summary>
    public const string SaveStoreAlone = "\"kvctl export --data-dir DIR\" saves the keys of a store without its log";

    /// <summary>The way out for a refused directory, and what it costs (FENCE-3).</summary>
    public const string AfterRefusal =
        $"{Rejoin}. Data that began empty or was restored can look newer than it is, "
        + "and data that you set aside may have writes that the cluster then lacks";

    /// <summary>The advice for a member that has run before, and finds its data directory empty.</summary>
    public const string FindData = $"check --data-dir and its mount; if the data is lost, {AfterRefusal}";

    /// <summary>The advice for two members of different histories, which refuse each other and keep running.</summary>
    public const string ChooseSide =
        $"check that each has its disk mounted, or else stop the one whose data you do not want. To use it again, {AfterRefusal}";

    /// <summary>A removed member's data may be the only copy of writes that its cluster has lost.</summary>
    public const string AfterRemoval =
        "to use it again, add it with an empty data directory, but keep the old one, which may have writes that the cluster lacks";

    /// <summary>The advice for a damaged store beside a sound log.</summary>
    public const string ReplaceStore =
        "the log is sound, so a member that has run with peers fetches a sound store from them when it starts, and loses nothing: start all members, and make room for a second store. "
        + "Otherwise put the file back from a complete copy. Only if no member has a sound store, save the readable keys with \"kvctl export\", "
        + "and then run \"kvctl member recover\" with this member's --data-dir and any --wal-dir, or restore a backup";

    /// <summary>The advice for a store that no tool can read, beside a log that may have the newest writes.</summary>
    public const string StartAll =
        "start all members first: this one then fetches a sound store from a peer, and keeps the writes in its log, which that peer may lack. "
        + "Only if that fails, recover another member, or restore a backup";

    /// <summary>The ways in which a message can already end with advice.</summary>
    private static readonly string[] _advice = ["restore a backup", "restore a snapshot", "kvctl snapshot restore"];

    /// <summary>The message of a failed start, with the way out if data is damaged.</summary>
    public static string AddedTo(StorageException failed) =>
        failed switch
        {
            { IsStoreDamage: true } => $"{failed.Message}; {ReplaceStore}",
            { Failure: StorageFailure.Corrupt } => AddedTo(failed.Message),
            _ => failed.Message,
        };

    /// <summary>
    /// Appends the advice to a message about damage found at startup, unless it has advice already. The log and the
    /// store know nothing of clusters, so they cannot give this advice.
    /// </summary>
    public static string AddedTo(string damage) =>
        Array.Exists(_advice, advice => damage.Contains(advice, StringComparison.Ordinal))
            ? damage
            : $"{damage}; {Rejoin}";
}
