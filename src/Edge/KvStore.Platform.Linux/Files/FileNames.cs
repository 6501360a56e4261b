using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>For files outside of a member's log and store, which are written with .NET's own types.</summary>
public static class FileNames
{
    /// <summary>Gives a file a second name, unless that exists. File.Move checks first and then renames, which replaces a rival's file.</summary>
    /// <exception cref="StorageException">The link failed for another reason.</exception>
    public static bool TryLink(string file, string name)
    {
        if (Libc.Link(file, name) == 0)
            return true;
        var error = Marshal.GetLastPInvokeError();
        return error == Libc.ErrorExists ? false : throw StorageErrors.OfNumber(error, "link", name);
    }

    /// <summary>
    /// Makes the name of a new or renamed file durable. Does nothing where the directory cannot be synced: on other systems, on some
    /// network file systems, and without the permission to read it.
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
}
