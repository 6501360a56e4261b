using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// The files that a user names for output. Such a file may be a pipe or a device, and other programs may empty or move
/// it while it is open.
/// </summary>
public static class OutputFiles
{
    /// <summary>Linux follows at most this many links in one path.</summary>
    private const int LinksMax = 40;

    /// <summary>
    /// Whether a path leads to a pipe, a device or one of this process's descriptors. Such a path must be written in
    /// place, and never be renamed or replaced.
    /// </summary>
    public static bool IsStream(string path) =>
        DescriptorOf(path) is not null || (FileNames.IsIrregular(path) && !Directory.Exists(path));

    /// <summary>The descriptor that a path such as /dev/stdout or /dev/fd/3 stands for, or null.</summary>
    public static int? DescriptorOf(string path)
    {
        if (!OperatingSystem.IsLinux() || path.Length == 0)
            return null;
        var file = new FileInfo(path);
        for (var links = 0; links < LinksMax; links++)
        {
            if (file.DirectoryName is "/dev/fd" or "/proc/self/fd")
                return int.TryParse(file.Name, CultureInfo.InvariantCulture, out var descriptor) ? descriptor : null;
            if (file.LinkTarget is not { } target)
                break;
            file = new FileInfo(Path.Combine(file.DirectoryName!, target));
        }

        return null;
    }

    /// <summary>
    /// Opens a file so that each write goes to its present end (O_APPEND). With <see cref="FileMode.Append"/>, .NET
    /// seeks only once, and would leave zero bytes in a file that another program has emptied.
    /// </summary>
    public static FileStream OpenAppending(string path, FileStreamOptions options)
    {
        const int SetStatusFlags = 4; // F_SETFL
        const int Append = 0x400; // O_APPEND
        var file = new FileStream(path, options);
        if (!file.CanSeek || Libc.Control(file.SafeFileHandle, SetStatusFlags, Append) == 0)
            return file;
        var error = Marshal.GetLastPInvokeErrorMessage();
        file.Dispose();
        throw new IOException($"append to {path}: {error}");
    }

    /// <summary>
    /// Asks Linux to start writing the file's changed pages to the disk. This makes nothing durable. It does not wait
    /// for the result, so the next sync still reports a failed write.
    /// </summary>
    public static void BeginWriteBack(FileStream file)
    {
        const uint StartWriting = 2; // SYNC_FILE_RANGE_WRITE
        if (OperatingSystem.IsLinux())
            _ = Libc.FileSyncRange(file.SafeFileHandle, offset: 0, length: 0, StartWriting);
    }

    /// <summary>
    /// Writes the stream's buffer, and syncs the file. On Linux, .NET's own sync reports success for EROFS, which a
    /// file system returns once an error has made it read-only.
    /// </summary>
    public static void Sync(FileStream file)
    {
        file.Flush(flushToDisk: !OperatingSystem.IsLinux());
        if (OperatingSystem.IsLinux())
            Sync(file.SafeFileHandle, file.Name);
    }

    /// <summary>
    /// Waits until the file is on its disk. A pipe, a socket or a terminal has none, which is no error.
    /// </summary>
    public static void Sync(SafeFileHandle file, string path)
    {
        const int Invalid = 22; // EINVAL
        const int NotSupported = 95; // ENOTSUP
        if (Libc.FileSync(file) != 0 && Marshal.GetLastPInvokeError() is not (Invalid or NotSupported))
            throw new IOException($"sync {path}: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>Syncs a file that is complete, and checks its close. The stream must not be written again.</summary>
    public static void Finish(FileStream file)
    {
        Sync(file);
        CheckClose(file.SafeFileHandle, file.Name);
    }

    /// <summary>
    /// Throws the error of closing a complete file, which .NET would ignore. A mounted bucket or share uploads the file
    /// at that moment, and reports a failed upload nowhere else. The caller still disposes the handle.
    /// </summary>
    public static void CheckClose(SafeFileHandle file, string path)
    {
        if (FileClosing.CloseDuplicate(file) is not 0 and var error)
            throw new IOException($"close {path}: {Marshal.GetPInvokeErrorMessage(error)}");
    }

    /// <summary>False if the open file was moved or deleted, so that the path no longer leads to it.</summary>
    public static bool IsAt(SafeFileHandle file, string path) => Libc.IsSameFile(file, path);
}
