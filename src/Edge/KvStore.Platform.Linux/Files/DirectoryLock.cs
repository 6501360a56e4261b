using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>Keeps two tools from changing a directory at once. It leaves no file behind.</summary>
public sealed class DirectoryLock : IDisposable
{
    private readonly SafeFileHandle _handle;

    private DirectoryLock(SafeFileHandle handle) => _handle = handle;

    /// <summary>Null on systems and file systems that cannot lock a directory.</summary>
    /// <exception cref="StorageException">
    /// The directory cannot be opened, or another process holds its lock.
    /// </exception>
    public static DirectoryLock? Take(string directory)
    {
        if (!OperatingSystem.IsLinux())
            return null;
        var descriptor = Libc.Open(directory, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            throw StorageErrors.OfLastCall("open", directory);
        var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (Libc.FileLock(handle, Libc.LockExclusive | Libc.LockNonBlocking) == 0)
            return new DirectoryLock(handle);
        var isHeld = Marshal.GetLastPInvokeError() == Libc.ErrorTryAgain;
        handle.Dispose();
        return isHeld
            ? throw new StorageException(
                StorageFailure.Locked,
                $"another command is changing {directory}; wait for its end"
            )
            : null;
    }

    /// <summary>Unlocks first, because a starting child process has a copy of the descriptor.</summary>
    public void Dispose()
    {
        if (!_handle.IsClosed)
            _ = Libc.FileLock(_handle, Libc.LockRelease);
        _handle.Dispose();
    }
}
