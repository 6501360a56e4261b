using System.Runtime.InteropServices;
using System.Text;

namespace KvStore.Platform.Linux;

/// <summary>
/// Links, swaps and syncs the names of files outside a member's log and store, which are written with .NET's own types.
/// </summary>
public static class FileNames
{
    // The folders that CanExchangeIn creates for a moment.
    public const string ExchangeProbe = ".one";
    public const string OtherExchangeProbe = ".other";

    /// <summary>
    /// Creates a hard link; false if the name exists. File.Move would check first and then rename, which can replace
    /// another writer's file.
    /// </summary>
    /// <exception cref="StorageException">The link failed for another reason.</exception>
    public static bool TryLink(string file, string name)
    {
        if (Libc.Link(file, name) == 0)
            return true;
        var error = Marshal.GetLastPInvokeError();
        return error == Libc.ErrorExists ? false : throw StorageErrors.OfNumber(error, "link", name);
    }

    /// <summary>Swaps the names of two files or directories, atomically and durably.</summary>
    /// <exception cref="StorageException">
    /// Nothing was changed. NFS and some other file systems cannot do this.
    /// </exception>
    public static void Exchange(string one, string other)
    {
        const uint BothWays = 2; // RENAME_EXCHANGE
        if (Libc.Rename(Libc.CurrentDirectory, one, Libc.CurrentDirectory, other, BothWays) != 0)
            throw StorageErrors.OfLastCall($"exchange {one} and", other);
        Sync(one);
        Sync(other);
    }

    /// <summary>
    /// Tests whether the file system supports <see cref="Exchange"/>. If not, the caller must delete the directory,
    /// which then has leftovers.
    /// </summary>
    public static bool CanExchangeIn(string directory)
    {
        var one = Directory.CreateDirectory($"{directory}/{ExchangeProbe}");
        var other = Directory.CreateDirectory($"{directory}/{OtherExchangeProbe}");
        try
        {
            Exchange(one.FullName, other.FullName);
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.NotSupported)
        {
            return false;
        }

        one.Delete();
        other.Delete();
        return true;
    }

    /// <summary>
    /// Why renaming a path would not move its contents: it is "a link" or "a mount point". Null otherwise, and for a
    /// missing path.
    /// </summary>
    public static string? Obstacle(string path)
    {
        // struct statx has 256 bytes, and stx_attributes is its second word. Linux reports STATX_ATTR_MOUNT_ROOT since
        // 5.8.
        const ulong MountRoot = 0x2000;
        var facts = new ulong[32];
        if (new FileInfo(path).LinkTarget is not null)
            return "a link";
        return Describe(Libc.CurrentDirectory, path, 0, 0, facts) == 0 && (facts[1] & MountRoot) != 0
            ? "a mount point"
            : null;
    }

    /// <summary>
    /// Whether a path leads to something other than a regular file, such as a directory, a FIFO or a device. On systems
    /// other than Linux, only directories are recognized.
    /// </summary>
    public static bool IsIrregular(string path)
    {
        // stx_mode begins at byte 28 of struct statx.
        const uint WantsType = 1;
        const ulong TypeBits = 0xF000;
        const ulong Regular = 0x8000;
        var facts = new ulong[32];
        if (!OperatingSystem.IsLinux() || Describe(Libc.CurrentDirectory, path, 0, WantsType, facts) != 0)
            return Directory.Exists(path);
        return ((facts[3] >> 32) & TypeBits) != Regular;
    }

    /// <summary>The full path of the file that a path leads to. The file need not exist.</summary>
    public static string FollowLinks(string path)
    {
        var file = new FileInfo(Path.GetFullPath(path));
        var target = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true)!;
        // FullName removes ".." as text, which is wrong after a link to a directory. ToString keeps the dots.
        var folder = RealPathOf(Path.GetDirectoryName(target.ToString()) ?? "/");
        return folder is null ? target.FullName : Path.Join(folder, target.Name);
    }

    /// <summary>
    /// Returns a path by which .NET finds the file that the system would find. .NET removes "folder/.." as text, which
    /// is wrong if that folder is a link. Any other path is returned as it is.
    /// </summary>
    public static string ResolveParents(string path)
    {
        const string Parent = "/../";
        var last = path.LastIndexOf(Parent, StringComparison.Ordinal);
        if (last < 0)
            return path;
        var folder = path[..(last + Parent.Length)];
        var real = RealPathOf(folder);
        var isMisread = real is not null && real != RealPathOf(Path.GetFullPath(folder));
        return isMisread ? Path.Join(real, path[folder.Length..]) : path;
    }

    /// <summary>Whether this process may read and write a file, or create files in a directory.</summary>
    public static bool MayChange(string path)
    {
        const int ReadWrite = 6,
            Search = 1;
        return Libc.Access(path, Directory.Exists(path) ? ReadWrite | Search : ReadWrite) == 0;
    }

    /// <summary>
    /// Makes the name of a new or renamed file durable by syncing its directory. Does nothing on systems other than
    /// Linux, on network file systems that cannot sync a directory, or without permission to read the directory.
    /// </summary>
    /// <exception cref="IOException">The sync failed.</exception>
    public static void Sync(string file)
    {
        if (!OperatingSystem.IsLinux())
            return;
        try
        {
            new OsFileSystem().SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(file)) ?? "/");
        }
        catch (StorageException failed)
        {
            if (failed.Failure is not (StorageFailure.NotSupported or StorageFailure.PermissionDenied))
                throw new IOException(failed.Message, failed);
        }
    }

    /// <summary>Null if the path does not exist, and on systems other than Linux.</summary>
    private static string? RealPathOf(string path)
    {
        const int PathBytesMax = 4096; // PATH_MAX
        var resolved = new byte[PathBytesMax];
        if (!OperatingSystem.IsLinux() || RealPath(path, resolved) == 0)
            return null;
        return Encoding.UTF8.GetString(resolved, 0, Array.IndexOf(resolved, (byte)0));
    }

    [DllImport("libc", EntryPoint = "realpath")]
    private static extern nint RealPath([MarshalAs(UnmanagedType.LPUTF8Str)] string path, [Out] byte[] resolved);

    [DllImport("libc", EntryPoint = "statx")]
    private static extern int Describe(
        int directory,
        [MarshalAs(UnmanagedType.LPUTF8Str)] string path,
        int flags,
        uint mask,
        [Out] ulong[] facts
    );
}
