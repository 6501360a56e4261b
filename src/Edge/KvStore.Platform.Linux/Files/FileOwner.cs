using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// The user and the group of a file. Tools that run as root pass them on, so that the member can use the files.
/// </summary>
public readonly record struct FileOwner(uint User, uint Group)
{
    /// <summary>Follows symbolic links.</summary>
    /// <exception cref="StorageException">There is no such file.</exception>
    public static FileOwner Of(string path) =>
        Libc.OwnerOf(path) is var (user, group)
            ? new FileOwner(user, group)
            : throw StorageErrors.OfLastCall("stat", path);

    /// <summary>
    /// The owner who must get what this process creates in a directory. Null unless root works in an existing directory
    /// of another user.
    /// </summary>
    public static FileOwner? ForNewFilesIn(string directory)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess || !Directory.Exists(directory))
            return null;
        return Of(directory) is { User: not 0 } owner ? owner : null;
    }

    /// <summary>Changes the owner of a path to this one. Does not follow a symbolic link.</summary>
    /// <exception cref="StorageException">This process may not do that.</exception>
    public void Give(string path)
    {
        if (Libc.ChangeOwner(path, User, Group) != 0)
            throw StorageErrors.OfLastCall("chown", path);
    }

    /// <summary>Like <see cref="GiveAll"/>, but accepts a mount that has assigned this owner, as CIFS does.</summary>
    public void GiveAllUnlessOwned(string directory)
    {
        if (Of(directory).User != User)
            GiveAll(directory);
    }

    /// <summary>Durably changes the owner of a directory that only root can enter, and of all its contents.</summary>
    /// <remarks>
    /// The new owner might replace the directory with a link. So this works through a descriptor, and changes the
    /// directory itself last.
    /// </remarks>
    /// <exception cref="StorageException">
    /// The path leads to a directory with another name, or of another user.
    /// </exception>
    public void GiveAll(string directory)
    {
        var descriptor = Libc.Open(directory, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            throw StorageErrors.OfLastCall("open directory", directory);
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        var opened = FormattableString.Invariant($"/proc/self/fd/{descriptor}");
        if (Path.GetFileName(new FileInfo(opened).LinkTarget) != Path.GetFileName(directory) || Of(opened).User != 0)
            throw new StorageException(
                StorageFailure.PermissionDenied,
                $"{directory} is not the directory that root made; run this as the member's user"
            );
        foreach (
            var path in Directory
                .EnumerateFileSystemEntries(opened, "*", SearchOption.AllDirectories)
                .Append(opened + "/.")
        )
        {
            Give(path);
            // SyncDirectory also works on a file, and makes its new owner durable.
            new OsFileSystem().SyncDirectory(path);
        }
    }
}
