using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Lets --force-new-cluster act only once on a data directory. If a forgotten flag acted again, it would remove the
/// members that were added since, and with them the writes that only they had.
/// </summary>
/// <remarks>
/// The empty file <c>member/forced</c> records that the flag has acted (is spent). Directories of releases up to
/// 0.2.1037 lack it, but that release has stored in the identity file how many members had been removed when the flag
/// last acted. With such a count N, the flag is also spent, unless the file <c>member/armed-N</c> exists.
/// </remarks>
public sealed class ForceMarker(IFileSystem files, NodeOptions options)
{
    public const string Ignored =
        "--force-new-cluster is ignored, because it has already acted on this data directory, or that was just restored; remove the flag. "
        + "After another disaster, run \"kvctl member recover\", or start once without the flag and then with it";

    public const string Acts = "--force-new-cluster: the next start removes all other members";

    private readonly string _forced = options.MemberDirectory + "/forced";

    public bool IsSpent => files.Exists(_forced) || (Armed is { } armed && !files.Exists(armed));

    /// <summary>
    /// The path of the file that <see cref="Arm"/> creates. It lets --force-new-cluster act again although the identity
    /// file has a count of removed members. Null if the identity file has no such count.
    /// </summary>
    public string? Armed
    {
        get
        {
            try
            {
                return new IdentityFile(files, options).Read()?.RemovedWhenForced is > 0 and var removed
                    ? FormattableString.Invariant($"{options.MemberDirectory}/armed-{removed}")
                    : null;
            }
            catch (StorageException failed) when (failed.Failure == StorageFailure.Corrupt)
            {
                // A later step of the startup reports the damaged identity file, with its remedy.
                return null;
            }
        }
    }

    /// <summary>
    /// Records that --force-new-cluster has acted. Call this when the forced cluster is durable, and before the member
    /// serves; until then, forcing again does no harm.
    /// </summary>
    public void Spend()
    {
        if (files.Exists(_forced))
            return;
        files.Create(_forced).Dispose();
        files.SyncDirectory(options.MemberDirectory);
    }

    /// <summary>Lets the next start with --force-new-cluster force a new cluster again.</summary>
    public void Arm()
    {
        if (!IsSpent)
            return;
        if (Armed is not { } armed)
            files.Delete(_forced);
        else if (files.Exists(_forced))
            files.Rename(_forced, armed);
        else
            files.Create(armed).Dispose();
        files.SyncDirectory(options.MemberDirectory);
    }
}
