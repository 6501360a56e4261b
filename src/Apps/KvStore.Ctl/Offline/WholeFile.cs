using KvStore.Platform.Linux;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Ctl;

/// <summary>
/// Writes a private file whole or not at all: under another name first, which is synced, checked for an error of
/// its close, and then renamed. The directory is synced last, so that the file survives a loss of power.
/// </summary>
/// <remarks>
/// Two commands may use the same name for their unfinished files, and neither may rename or delete the other's. So the
/// unfinished file stays locked until it is renamed, and the second command fails.
/// </remarks>
internal static class WholeFile
{
    /// <summary>On Unix, only None makes .NET take an exclusive flock. On Windows, the rename needs Delete.</summary>
    private static FileShare Exclusive => OperatingSystem.IsWindows() ? FileShare.Delete : FileShare.None;

    /// <summary>Writes under a name of its own, and deletes such files that killed commands have left.</summary>
    public static Task<T> WriteAsync<T>(string target, Func<FileStream, Task<T>> write, CancellationToken stopping)
    {
        var names = WorkNames.Beside(target);
        foreach (var part in names.Existing().Where(File.Exists))
        {
            try
            {
                DeleteAbandoned(part);
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                // The file's command still runs, or the file cannot be deleted. Neither hinders this command.
            }
        }

        return WriteAsync(target, names.New(), write, stopping);
    }

    /// <summary>Writes under the name <paramref name="part"/>.</summary>
    public static async Task<T> WriteAsync<T>(
        string target,
        string part,
        Func<FileStream, Task<T>> write,
        CancellationToken stopping
    )
    {
        T result;
        DeleteAbandoned(part);
        try
        {
            await using var file = Create(part);
            // Asking for the handle later would flush the stream, which fails again on a full disk.
            var handle = file.SafeFileHandle;
            try
            {
                result = await write(file);
                stopping.ThrowIfCancellationRequested();
                OutputFiles.Finish(file);
                stopping.ThrowIfCancellationRequested();
                if (!IsStillAt(handle, part))
                    throw new IOException($"{part} was deleted or replaced while it was written; nothing was saved");
                Rename(file, part, target);
            }
            catch when (handle.IsClosed || IsStillAt(handle, part))
            {
                File.Delete(part);
                throw;
            }
        }
        catch (ArgumentOutOfRangeException tooLarge)
        {
            // .NET throws this for EFBIG: the file reached the limit of `ulimit -f` or of the file system.
            throw new IOException($"write {part}: file too large", tooLarge);
        }

        FileNames.Sync(target);
        return result;
    }

    private static void Rename(FileStream file, string part, string target)
    {
        try
        {
            File.Move(part, target, overwrite: true);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // Some shared folders, such as VirtualBox's, cannot rename an open file. Only there is the lock given up.
            file.Dispose();
            File.Move(part, target, overwrite: true);
        }
    }

    /// <summary>Deletes the file of a command that was killed. Throws if its command still holds the lock.</summary>
    private static void DeleteAbandoned(string part)
    {
        var found = new FileInfo(part);
        if (!found.Exists)
            return;
        if (found.LinkTarget is not null || FileNames.IsIrregular(part))
        {
            File.Delete(part);
            return;
        }

        try
        {
            using var locked = File.OpenHandle(part, FileMode.Open, FileAccess.Write, Exclusive);
            if (IsStillAt(locked, part))
                File.Delete(part);
        }
        catch (FileNotFoundException)
        {
            // Its command has just ended.
        }
        catch (UnauthorizedAccessException)
        {
            // Another user's file cannot be locked. If its command still runs, that command fails before its rename.
            File.Delete(part);
        }
    }

    private static FileStream Create(string path)
    {
        var created = new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            Share = Exclusive,
        };
        // The file contains keys. Create it private, because a later chmod would not stop a reader who has opened it.
        if (!OperatingSystem.IsWindows())
            created.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        return new FileStream(path, created);
    }

    /// <summary>Scripts and etcdctl ignore the lock, and some file systems have none.</summary>
    private static bool IsStillAt(SafeFileHandle file, string path) =>
        !OperatingSystem.IsLinux() || OutputFiles.IsAt(file, Path.GetFullPath(path));
}
