using KvStore.Platform;

namespace KvStore.Node;

/// <summary>Creates a member's directories durably, for a start, a restore or a takeover.</summary>
public static class MemberDirectories
{
    public static void Make(IFileSystem files, NodeOptions options)
    {
        files.CreateDirectory(options.MemberDirectory);
        files.CreateDirectory(options.WalDirectory);
        files.CreateDirectory(options.StoreDirectory);
        files.SyncDirectory(options.MemberDirectory);
        files.SyncDirectory(options.DataDirectory);
        // Sync the parent directories only if the store's catalog file is missing. That file is written after this
        // sync, so its existence proves that they were synced.
        if (!files.Exists(StoreCatalog.FileOf(options.StoreDirectory)))
            SyncNamesAbove(files, options.DataDirectory, options.WalDirectory);
    }

    /// <summary>
    /// Syncs all ancestors of the directories, so that their directory entries are as durable as the data in them (D5).
    /// The directories may have been created by this start of the member, or by an earlier start that failed.
    /// </summary>
    private static void SyncNamesAbove(IFileSystem files, params ReadOnlySpan<string> directories)
    {
        var synced = new HashSet<string>();
        foreach (var directory in directories)
        {
            for (var above = Above(directory); synced.Add(above); above = Above(above))
            {
                try
                {
                    files.SyncDirectory(above);
                }
                catch (StorageException refused)
                    when (refused.Failure is StorageFailure.PermissionDenied or StorageFailure.NotSupported)
                {
                    // Skip a directory of another user or of the system: this member created nothing in it.
                }
            }
        }
    }

    private static string Above(string path) =>
        path.LastIndexOf('/') switch
        {
            < 0 => ".",
            0 => "/",
            var slash => path[..slash],
        };
}
