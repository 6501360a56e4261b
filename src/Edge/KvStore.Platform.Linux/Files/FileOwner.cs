using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// The user and the group of a file. Tools that run as root pass them on, so that the member can use the files.
/// </summary>
public readonly record struct FileOwner(uint User, uint Group)
{
    /// <summary>Follows links.</summary>
    /// <exception cref="StorageException">There is no such file.</exception>
    public static FileOwner Of(string path) =>
        Libc.OwnerOf(path) is var (user, group)
            ? new FileOwner(user, group)
            : throw StorageErrors.OfLastCall("stat", path);

    /// <summary>Does not follow a link.</summary>
    /// <exception cref="StorageException">This process may not do that.</exception>
    public void Give(string path)
    {
        if (Libc.ChangeOwner(path, User, Group) != 0)
            throw StorageErrors.OfLastCall("chown", path);
    }

    /// <summary>Changes a directory that only root can enter, and all that is in it, durably.</summary>
    /// <remarks>
    /// The new owner may be able to put a link in its place. So this works through a descriptor, and gives the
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
            // This syncs the owner of a file, too.
            new OsFileSystem().SyncDirectory(path);
        }
    }
}
