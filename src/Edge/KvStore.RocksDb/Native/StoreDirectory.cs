using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>Creates and removes a database's directory, and throws Platform's exceptions.</summary>
internal static class StoreDirectory
{
    /// <summary>
    /// Creates the directory if it is missing. Refuses tables without CURRENT, the file that names the manifest:
    /// RocksDB would create an empty store over that damaged one.
    /// </summary>
    public static void Prepare(string directory) =>
        Translated(() =>
        {
            // RocksDB lets everybody read its files, so their directory must keep other users out.
            if (OperatingSystem.IsWindows())
                Directory.CreateDirectory(directory);
            else
                Directory.CreateDirectory(
                    directory,
                    UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
                );
            var current = Path.Combine(directory, "CURRENT");
            if (!File.Exists(current) && Directory.EnumerateFiles(directory, "*.sst").Any())
                throw new StorageException(
                    StorageFailure.Corrupt,
                    $"{PinnedDirectories.WithNames(current)} is missing, but its directory contains tables"
                );
            // If CURRENT names a missing manifest, leave the error to RocksDB.
            if (
                File.Exists(current)
                && Path.Combine(directory, File.ReadAllText(current).TrimEnd()) is var manifest
                && File.Exists(manifest)
            )
                ManifestCheck.Run(manifest);
        });

    public static void Delete(string directory) =>
        Translated(() =>
        {
            if (Directory.Exists(directory))
                Directory.Delete(directory, recursive: true);
        });

    private static void Translated(Action act)
    {
        try
        {
            act();
        }
        catch (UnauthorizedAccessException refused)
        {
            throw new StorageException(
                StorageFailure.PermissionDenied,
                PinnedDirectories.WithNames(refused.Message),
                refused
            );
        }
        catch (IOException failed)
        {
            throw new StorageException(StorageFailure.Io, PinnedDirectories.WithNames(failed.Message), failed);
        }
    }
}
