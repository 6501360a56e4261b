using KvStore.Platform.Linux;
using Serilog;

namespace KvStore.Server;

/// <summary>Creates the directories of --data-dir and --wal-dir, and warns about their permissions.</summary>
internal static class DataDirectories
{
    public static void PrepareData(ServerOptions options, ILogger logger)
    {
        Prepare("data-dir", options.DataDirectory, logger);
        // A restore moves the data directory into place. A loss of power must not bring back the old directory.
        if (!options.UnsafeNoSync)
            FileNames.Sync(Path.TrimEndingDirectorySeparator(options.DataDirectory));
    }

    /// <summary>
    /// Gives the directory of --wal-dir the permissions of the data directory, and syncs its entry to disk.
    /// </summary>
    public static void PrepareWal(ServerOptions options, ILogger logger)
    {
        if (options.WalDirectory is not { } directory)
            return;
        var path = Path.GetFullPath(directory);
        Prepare("wal-dir", path, logger);
        if (!options.UnsafeNoSync)
            FileNames.Sync(Path.TrimEndingDirectorySeparator(path));
    }

    /// <summary>
    /// Binds the member to the directories that now have its paths. Each level is pinned, because an operator may move
    /// any of them aside, and restore a backup in its place.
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
    }

    private static void Prepare(string flag, string path, ILogger logger)
    {
        var access = OsFileSystem.PrepareDataDirectory(path);
        if (access == DirectoryAccess.Private)
            return;
        logger.Warn(access == DirectoryAccess.Open ? DirectoryWarnings.Open : DirectoryWarnings.Closed, (flag, path));
    }
}
