using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Lets --force-new-cluster act only once on a data directory. If a forgotten flag acted again, it would remove the members that were
/// added since, and with them the writes that only they had.
/// </summary>
/// <remarks>
/// Two empty files in <c>member/</c> keep the state. "forced" says that the flag is spent. Earlier releases wrote no such file, but their identity
/// file shows that they have forced a cluster. That counts, too, until "armed" exists.
/// </remarks>
public sealed class ForceMark(IFileSystem files, NodeOptions options)
{
    public const string Ignored =
        "--force-new-cluster is ignored, because it has already acted on this data directory; remove the flag. "
        + "After another disaster, run \"kvctl member recover\", or start once without the flag and then with it";

    private readonly string _forced = options.MemberDirectory + "/forced";
    private readonly string _armed = options.MemberDirectory + "/armed";

    public bool IsSpent => files.Exists(_forced) || (!files.Exists(_armed) && WasForcedEarlier());

    /// <summary>Call this when the forced cluster is durable, and before the member serves. Until then, forcing again does no harm.</summary>
    public void Spend()
    {
        if (!files.Exists(_forced))
            Create(_forced);
    }

    /// <summary>The next start with the flag forces a new cluster.</summary>
    public void Arm()
    {
        if (!IsSpent)
            return;
        if (!files.Exists(_armed))
            Create(_armed);
        if (files.Exists(_forced))
            files.Delete(_forced);
        files.SyncDirectory(options.MemberDirectory);
    }

    private void Create(string path)
    {
        files.Create(path).Dispose();
        files.SyncDirectory(options.MemberDirectory);
    }

    private bool WasForcedEarlier()
    {
        try
        {
            return new IdentityFile(files, options).Read()?.RemovedWhenForced > 0;
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.Corrupt)
        {
            // The start refuses this file later, with its remedy.
            return false;
        }
    }
}
