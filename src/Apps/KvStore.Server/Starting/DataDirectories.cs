using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>Creates the directories of --data-dir and --wal-dir, and warns about their permissions.</summary>
internal static class DataDirectories
{
    public static void Prepare(ServerParts parts, string flag, string path)
    {
        var access = OsFileSystem.PrepareDataDirectory(path);
        var warning = access == DirectoryAccess.Open ? DirectoryWarnings.Open : DirectoryWarnings.Closed;
        if (access != DirectoryAccess.Private)
            parts.Logger.Warn(warning, (flag, path));
        // A restore moves the directory into place. A loss of power must not bring back the old directory.
        if (!parts.Options.UnsafeNoSync)
            FileNames.Sync(Path.TrimEndingDirectorySeparator(path));
    }

    /// <summary>
    /// Binds the member to the directories that now have its paths. Each level is pinned, because an operator may move
    /// any of them aside, and restore a backup in its place. The record of this run begins here.
    /// </summary>
    public static void Pin(ServerParts parts)
    {
        var given = NodeSetup.AsGiven(parts.Options);
        string[] directories = [given.DataDirectory, given.MemberDirectory, given.WalDirectory, given.StoreDirectory];
        foreach (var directory in directories)
        {
            new OsFileSystem().CreateDirectory(directory);
            parts.Pins.Pin(directory);
        }

        var syncs = !parts.Options.UnsafeNoSync;
        RunRecord.OfProcess.Begin(parts.Pins.Resolve(given.MemberDirectory), syncs, parts.Logger);
    }
}
