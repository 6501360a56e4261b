using System.Globalization;
using System.Text;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>Creates and removes a database's directory, and throws Platform's exceptions.</summary>
internal static class StoreDirectory
{
    /// <summary>A manifest names the default family's comparator within its first few records.</summary>
    private const int ManifestHeadBytes = 4096;

    private const string ManifestPrefix = "MANIFEST-";

    /// <summary>
    /// Creates the directory if it is missing. Refuses tables without CURRENT, the file that names the manifest:
    /// RocksDB would create an empty store over that damaged one.
    /// </summary>
    public static void Prepare(string directory) =>
        Translated(() =>
        {
            // RocksDB lets everybody read its files, so their directory must keep other users out.
            new OsFileSystem().CreateDirectory(directory);
            var current = Path.Combine(directory, "CURRENT");
            if (!PathFacts.Exists(current) && Directory.EnumerateFiles(directory, "*.sst").Any())
                throw new StorageException(
                    StorageFailure.Corrupt,
                    $"{PinnedDirectories.WithNames(current)} is missing, but its directory contains tables"
                );
            if (ManifestOf(directory) is not { } manifest)
                return;
            if (PathFacts.Exists(manifest))
                ManifestCheck.Run(manifest);
            // An open store may have replaced its manifest since CURRENT was read.
            else if (manifest == ManifestOf(directory))
                throw new StorageException(
                    StorageFailure.Corrupt,
                    PinnedDirectories.WithNames($"{manifest} is missing, although {current} names it")
                );
        });

    /// <summary>The name of a store's manifest, or CURRENT if that file names none.</summary>
    public static string NameOfManifest(string directory)
    {
        string? manifest = null;
        try
        {
            Translated(() => manifest = ManifestOf(directory));
        }
        catch (StorageException)
        {
            // CURRENT itself is damaged.
        }

        return Path.GetFileName(manifest) ?? "CURRENT";
    }

    /// <summary>Makes the next read of a store's manifest go to the disk.</summary>
    public static void EvictManifest(string directory) =>
        Translated(() =>
        {
            if (ManifestOf(directory) is { } manifest && PathFacts.Exists(manifest))
                PageCache.Evict(manifest);
        });

    /// <summary>As <see cref="LayoutOf"/>, but null if the manifest is too damaged to tell.</summary>
    public static StoreLayout? LayoutIfReadable(string directory)
    {
        try
        {
            var namesOrder = false;
            Translated(() =>
                namesOrder =
                    ManifestOf(directory) is { } manifest
                    && HeadOf(manifest).Contains("BytewiseComparator", StringComparison.Ordinal)
            );
            return namesOrder ? LayoutOf(directory) : null;
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            return null;
        }
    }

    /// <summary>The layout of the store in a directory, or null if there is none. Changes nothing.</summary>
    public static StoreLayout? LayoutOf(string directory)
    {
        StoreLayout? layout = null;
        Translated(() =>
        {
            // An open store replaces its manifest from time to time, so look until CURRENT names the same one twice.
            string? examined = null;
            while (ManifestOf(directory) is { } manifest && manifest != examined)
            {
                layout =
                    PathFacts.Exists(manifest) && IsOfSplitLayout(manifest) ? StoreLayout.Split : StoreLayout.Unified;
                examined = manifest;
            }
        });
        return layout;
    }

    /// <summary>Counts the table files of a store, which a running member may be changing.</summary>
    public static (int Count, long Bytes) TableFilesIn(string directory)
    {
        (int Count, long Bytes) tables = default;
        Translated(() =>
        {
            var files = new DirectoryInfo(directory).GetFiles("*.sst");
            tables = (files.Length, files.Sum(static file => file.Exists ? file.Length : 0));
        });
        return tables;
    }

    public static void Delete(string directory) =>
        Translated(() =>
        {
            if (PathFacts.KindOf(directory) == PathKind.Directory)
                Directory.Delete(directory, recursive: true);
        });

    /// <summary>Does nothing if the file does not exist.</summary>
    public static void DeleteFile(string path) => Translated(() => File.Delete(path));

    private static string? ManifestOf(string directory)
    {
        var current = Path.Combine(directory, "CURRENT");
        if (!PathFacts.Exists(current))
            return null;
        var line = File.ReadAllText(current);
        var isValid =
            line.StartsWith(ManifestPrefix, StringComparison.Ordinal)
            && line.EndsWith('\n')
            && ulong.TryParse(line[ManifestPrefix.Length..^1], NumberStyles.None, CultureInfo.InvariantCulture, out _);
        return isValid
            ? Path.Combine(directory, line[..^1])
            : throw new StorageException(
                StorageFailure.Corrupt,
                $"{PinnedDirectories.WithNames(current)} is damaged: it does not name a manifest"
            );
    }

    /// <summary>
    /// Recognizes the split layout by the first comparator name in the manifest, which comes before any user's key. The
    /// list of families would not do, because a crash can come before they are created. RocksDB checks the comparator,
    /// so a wrong answer cannot open a store.
    /// </summary>
    private static bool IsOfSplitLayout(string manifest)
    {
        var beforeUsualComparator = HeadOf(manifest).Split("leveldb.BytewiseComparator")[0];
        return beforeUsualComparator.Contains(OpenOptions.SplitComparator, StringComparison.Ordinal);
    }

    private static string HeadOf(string manifest)
    {
        try
        {
            using var file = File.OpenHandle(manifest, share: FileShare.ReadWrite | FileShare.Delete);
            var bytes = new byte[ManifestHeadBytes];
            return Encoding.Latin1.GetString(bytes, 0, RandomAccess.Read(file, bytes, fileOffset: 0));
        }
        catch (FileNotFoundException)
        {
            return "";
        }
    }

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
        catch (NotSupportedException failed)
        {
            throw new StorageException(StorageFailure.Unexplained, $"a file of the store: {failed.Message}", failed);
        }
        catch (IOException failed)
        {
            var failure = ErrorString.Classify(failed.Message);
            throw new StorageException(failure, PinnedDirectories.WithNames(failed.Message), failed);
        }
    }
}
