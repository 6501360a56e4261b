using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Tells "does not exist" from "cannot tell". File.Exists, Directory.Exists and Path.Exists answer false after any
/// error, so one failed call, or a folder that may not be entered, would look like lost data.
/// </summary>
public static class PathFacts
{
    /// <summary>What FileSystemInfo.Attributes has after ENOENT and ENOTDIR. It throws after other errors.</summary>
    private const FileAttributes Missing = (FileAttributes)(-1);

    /// <inheritdoc cref="KindOf"/>
    public static bool Exists(string path) => KindOf(path) != PathKind.Missing;

    /// <exception cref="StorageException">The system cannot tell.</exception>
    public static PathKind KindOf(string path)
    {
        // No file has such a name, and .NET refuses it as an argument.
        if (path.Length == 0 || path.Contains('\0', StringComparison.Ordinal))
            return PathKind.Missing;
        try
        {
            var attributes = new FileInfo(path).Attributes;
            if (attributes == Missing)
                return PathKind.Missing;
            if (attributes.HasFlag(FileAttributes.Directory))
                return PathKind.Directory;
            return attributes.HasFlag(FileAttributes.ReparsePoint) ? KindOfTarget(path) : PathKind.File;
        }
        catch (FileNotFoundException) when (!Path.IsPathRooted(path))
        {
            // The working directory was deleted, so .NET cannot make the path absolute. Such a directory is empty.
            return PathKind.Missing;
        }
        catch (Exception exception) when (StorageErrors.Of(exception, "stat", path) is { } failure)
        {
            throw failure;
        }
    }

    /// <summary>
    /// .NET ignores a failed look at the target of a link. A path that ends in "/." follows the link.
    /// </summary>
    private static PathKind KindOfTarget(string link)
    {
        const int ExistsOnly = 0; // F_OK
        if (Libc.Access(link + "/.", ExistsOnly) == 0)
            return PathKind.Directory;
        var error = Marshal.GetLastPInvokeError();
        return error is Libc.ErrorNoEntry or Libc.ErrorNotDirectory
            ? PathKind.File
            : throw StorageErrors.OfNumber(error, "stat", link);
    }
}

public enum PathKind
{
    Missing,

    /// <summary>Anything but a directory, including a link that leads nowhere.</summary>
    File,

    /// <summary>A directory, or a link to one.</summary>
    Directory,
}
