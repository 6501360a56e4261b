using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Lets --force-new-cluster act only once on a data directory. If a forgotten flag acted again, it would remove the
/// members that were added since, and with them the writes that only they had.
/// </summary>
/// <remarks>
/// The empty file <c>member/forced</c> says that the flag is spent. Earlier releases do not write it. But the last of
/// them counts in the identity file the members that it has removed by force. Such a number N means spent, too, unless
/// there is a file <c>member/armed-N</c>.
/// </remarks>
public sealed class ForceMarker(IFileSystem files, NodeOptions options)
{
    public const string Ignored =
        "--force-new-cluster is ignored, because it has already acted on this data directory, or that was just restored; remove the flag. "
        + "After another disaster, run \"kvctl member recover\", or start once without the flag and then with it";

    public const string Acts = "--force-new-cluster: the next start removes all other members";

    private readonly string _forced = options.MemberDirectory + "/forced";

    public bool IsSpent => files.Exists(_forced) || (Armed is { } armed && !files.Exists(armed));

    /// <summary>The file that <see cref="Arm"/> leaves. Null if it needs none.</summary>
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
                // The start refuses this file later, with its remedy.
                return null;
            }
        }
    }

    /// <summary>
    /// Call this when the forced cluster is durable, and before the member serves. Until then, forcing again does no
    /// harm.
    /// </summary>
    public void Spend()
    {
        if (files.Exists(_forced))
            return;
        files.Create(_forced).Dispose();
        files.SyncDirectory(options.MemberDirectory);
    }

    /// <summary>The next start with the flag forces a new cluster.</summary>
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
