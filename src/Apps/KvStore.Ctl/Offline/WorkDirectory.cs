using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// A private directory for a command's temporary files. It is locked while the command runs, so the next run can tell
/// the directory of a killed command from that of a running one.
/// </summary>
internal sealed class WorkDirectory : IDisposable
{
    /// <summary>A command that starts at the same moment may delete a new directory before it is locked.</summary>
    private const int AttemptsMax = 3;

    private readonly DirectoryLock? _lock;

    private WorkDirectory(string path, DirectoryLock? held) => (Path, _lock) = (path, held);

    public string Path { get; }

    /// <summary>Deletes the directories that killed commands have left, and creates a new one.</summary>
    public static WorkDirectory Create(WorkNames names)
    {
        if (!Directory.Exists(names.Folder))
            throw new DirectoryNotFoundException($"the folder for temporary files does not exist: {names.Folder}");
        DeleteAbandoned(names);
        for (var attempt = 1; ; attempt++)
        {
            var path = names.New();
            new OsFileSystem().CreateDirectory(path);
            try
            {
                return new WorkDirectory(path, DirectoryLock.Take(path));
            }
            catch (StorageException) when (attempt < AttemptsMax)
            {
                // The other command is deleting this directory, so take another name.
            }
        }
    }

    public static void DeleteAbandoned(WorkNames names)
    {
        foreach (var path in names.Existing().Where(Directory.Exists))
        {
            try
            {
                using var held = DirectoryLock.Take(path);
                if (held is not null && !IsOfAnotherUser(path, names.Folder))
                    new OsFileSystem().DeleteDirectory(path);
            }
            catch (StorageException)
            {
                // The directory's command still runs, or the directory is not ours. Neither hinders this command.
            }
        }
    }

    public void Dispose()
    {
        using (_lock)
            new OsFileSystem().DeleteDirectory(Path);
    }

    /// <summary>
    /// Only root can open another user's private directory. Some mounts show one owner for all their files, so the
    /// owner of the folder does not count as another user.
    /// </summary>
    private static bool IsOfAnotherUser(string path, string folder) =>
        FileOwner.ForNewFilesIn(path) is { } owner && owner.User != FileOwner.Of(folder).User;
}
