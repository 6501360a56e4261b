using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// This machine's disk (Linux, or another POSIX system). New files and directories are private to their owner, because
/// they contain unencrypted keys, values and password hashes.
/// </summary>
public sealed class OsFileSystem : IFileSystem
{
    private const UnixFileMode PrivateDirectory =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode PrivateFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Others =
        UnixFileMode.GroupRead
        | UnixFileMode.GroupWrite
        | UnixFileMode.GroupExecute
        | UnixFileMode.OtherRead
        | UnixFileMode.OtherWrite
        | UnixFileMode.OtherExecute;

    private readonly Action<TimeSpan>? _onSync;
    private readonly Action<TimeSpan>? _onWritten;
    private readonly bool _waitsForDisk;

    /// <summary>
    /// The callbacks get the duration of each successful file sync or write, on its thread. Without
    /// <paramref name="waitsForDisk"/> (--unsafe-no-fsync), syncs do nothing, and a machine crash can lose acknowledged
    /// writes.
    /// </summary>
    public OsFileSystem(Action<TimeSpan>? onSync = null, bool waitsForDisk = true, Action<TimeSpan>? onWritten = null)
    {
        _onSync = onSync;
        _onWritten = onWritten;
        _waitsForDisk = waitsForDisk;
    }

    /// <summary>If set, this owner gets each new file. Only root can give files away.</summary>
    public FileOwner? Owner { get; init; }

    /// <summary>
    /// Whether each sync of a file also reports the error of a close (<see cref="OutputFiles.CheckClose"/>). Tools set
    /// this, because they end soon after they report success.
    /// </summary>
    public bool ChecksClose { get; init; }

    /// <summary>
    /// Restricts a new or existing data directory to its owner (0700, CVE-2020-15113), unless this user cannot change
    /// its mode: Kubernetes gives a volume to root, and lets the pod's group write to it.
    /// </summary>
    public static DirectoryAccess PrepareDataDirectory(string path) => Guard("prepare", path, () =>
        {
            var wasOpen = IsDirectory(path) && IsOpen(path);
            CreatePrivateDirectory(path);
            TrySetMode(() => File.SetUnixFileMode(path, PrivateDirectory));
            return IsOpen(path) ? DirectoryAccess.Open
                : wasOpen ? DirectoryAccess.Closed
                : DirectoryAccess.Private;
        });

    public IFile Open(string path) => OpenFile(path, FileMode.Open);

    // Opened with libc, because the shared lock of File.OpenHandle would conflict with an exclusive one, even of this
    // process.
    public IFile OpenForReading(string path) =>
        new OsFile(OpenExisting(path, Libc.OpenReadOnly), path, _onSync, _onWritten, _waitsForDisk);

    public IFile Create(string path)
    {
        // Do not truncate an existing file: programs that have it open would lose the old content before the new one is
        // complete.
        Delete(path);
        return OpenFile(path, FileMode.CreateNew);
    }

    public bool Exists(string path) => PathFacts.Exists(path);

    public IReadOnlyList<string> List(string directory) => Guard("list", directory, () =>
        {
            if (!IsDirectory(directory))
                return [];
            var names = new List<string>();
            foreach (var entry in Directory.EnumerateFileSystemEntries(directory))
                names.Add(Path.GetFileName(entry));
            names.Sort(StringComparer.Ordinal);
            return names;
        });

    public DiskSpace SpaceOf(string directory) => Guard("measure the disk of", directory, () =>
        {
            // DriveInfo multiplies the number of blocks by the preferred size of a transfer. On Linux that is not
            // always the size of a block: on virtiofs it is 256 times as large.
            if (OperatingSystem.IsLinux() && Environment.Is64BitProcess)
                return Libc.SpaceOf(directory) ?? throw StorageErrors.OfLastCall("measure the disk of", directory);
            var disk = new DriveInfo(directory);
            return new DiskSpace(disk.TotalSize, disk.AvailableFreeSpace);
        });

    public void CreateDirectory(string path) => Guard("create directory", path, () => CreatePrivateDirectory(path));

    public void Rename(string from, string to) => Guard("rename", from, () =>
        {
            if (IsDirectory(from))
                Directory.Move(from, to);
            else
                File.Move(from, to, overwrite: true);
        });

    public void Delete(string path) => Guard("delete", path, () =>
        {
            if (PathFacts.KindOf(path) == PathKind.File)
                File.Delete(path);
        });

    public void DeleteDirectory(string path) => Guard("delete directory", path, () =>
        {
            if (IsDirectory(path))
                Directory.Delete(path, recursive: true);
        });

    public void SyncDirectory(string path)
    {
        if (!_waitsForDisk)
            return;
        var descriptor = Libc.Open(path, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            throw StorageErrors.OfLastCall("open directory", path);
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (Libc.FileSync(handle) != 0)
            throw StorageErrors.OfLastCall("sync directory", path);
    }

    // Opened with libc: File.OpenHandle takes a shared lock on every file, so it would fail without showing the reason.
    public IDisposable Lock(string path)
    {
        const int OwnerReadWrite = 0x180;
        if (Owner is not null && !Exists(path))
            OpenFile(path, FileMode.CreateNew).Dispose();
        var descriptor = Libc.Open(path, Libc.OpenReadWrite | Libc.OpenCreate | Libc.OpenCloseOnExec, OwnerReadWrite);
        if (descriptor < 0)
            throw StorageErrors.OfLastCall("open lock file", path);
        var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (Libc.FileLock(handle, Libc.LockExclusive | Libc.LockNonBlocking) == 0)
            return new HeldLock(handle);
        var refusal =
            Marshal.GetLastPInvokeError() == Libc.ErrorTryAgain
                ? StorageErrors.Locked(path)
                : StorageErrors.OfLastCall("lock", path);
        handle.Dispose();
        throw refusal;
    }

    public IDisposable LockContents(string path)
    {
        var handle = OpenExisting(path, Libc.OpenReadWrite);
        if (Libc.TryLockContents(handle))
            return handle;
        var refusal = Marshal.GetLastPInvokeError() is Libc.ErrorTryAgain or Libc.ErrorAccess
            ? StorageErrors.Locked(path)
            : StorageErrors.OfLastCall("lock", path);
        handle.Dispose();
        throw refusal;
    }

    private static SafeFileHandle OpenExisting(string path, int access) =>
        Libc.Open(path, access | Libc.OpenCloseOnExec, 0) is >= 0 and var descriptor
            ? new SafeFileHandle(descriptor, ownsHandle: true)
            : throw StorageErrors.OfLastCall("open", path);

    private OsFile OpenFile(string path, FileMode mode) =>
        Guard("open", path, () =>
            new OsFile(OpenHandle(path, mode), path, _onSync, _onWritten, _waitsForDisk) { ChecksClose = ChecksClose }
        );

    private SafeFileHandle OpenHandle(string path, FileMode mode)
    {
        var handle = File.OpenHandle(path, mode, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        if (mode is not FileMode.CreateNew)
            return handle;
        TrySetMode(() => File.SetUnixFileMode(handle, PrivateFile));
        if (Owner is not { } owner || Libc.ChangeOwner(handle, owner.User, owner.Group) == 0)
            return handle;
        var refusal = StorageErrors.OfLastCall("chown", path);
        handle.Dispose();
        File.Delete(path);
        throw refusal;
    }

    private static bool IsDirectory(string path) => PathFacts.KindOf(path) == PathKind.Directory;

    /// <summary>
    /// Looks first, because .NET reports any failed look at an existing directory as "already exists".
    /// </summary>
    private static void CreatePrivateDirectory(string path)
    {
        if (!IsDirectory(path))
            Directory.CreateDirectory(path, PrivateDirectory);
    }

    private static bool IsOpen(string directory) => (File.GetUnixFileMode(directory) & Others) != 0;

    /// <summary>
    /// Changes a mode, and ignores a refusal: only the owner may change one, and on file systems such as CIFS the mount
    /// decides owners and modes, even of new files.
    /// </summary>
    private static void TrySetMode(Action set)
    {
        try
        {
            set();
        }
        catch (Exception refused)
            when (refused is UnauthorizedAccessException or IOException { HResult: Libc.ErrorNotSupported })
        {
            // Keep the old mode. PrepareDataDirectory reports a directory that other users can still access.
        }
    }

    private static void Guard(string act, string path, Action call) => Guard(act, path, () =>
        {
            call();
            return true;
        });

    private static T Guard<T>(string act, string path, Func<T> call)
    {
        try
        {
            return call();
        }
        catch (Exception exception) when (StorageErrors.Of(exception, act, path) is { } failure)
        {
            throw failure;
        }
    }

    /// <summary>
    /// Unlocks before it closes. A child process that is just starting has a copy of every descriptor, and would hold
    /// the lock until it runs its program.
    /// </summary>
    private sealed class HeldLock(SafeFileHandle handle) : IDisposable
    {
        public void Dispose()
        {
            if (!handle.IsClosed)
                _ = Libc.FileLock(handle, Libc.LockRelease);
            handle.Dispose();
        }
    }
}
