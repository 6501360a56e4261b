using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.RocksDb;

/// <summary>
/// Compares the names and sizes of a store's table files with its manifest. With a limit on open files, RocksDB itself
/// looks at only 16 files when it opens a store, and misses another file only when that file is read.
/// </summary>
internal static class TableFileCheck
{
    public static void Run(DatabaseHandle database, string directory)
    {
        foreach (var family in database.Families)
        {
            foreach (var file in family.Files())
            {
                var path = Path.Join(directory, file.Name);
                var bytes = LengthOf(path);
                if (bytes == file.Bytes)
                    continue;
                // A merge in the background may have replaced the file since it was listed.
                if (!family.Files().Exists(live => live.Name == file.Name))
                    continue;
                var problem = bytes is null ? "is missing" : $"has {bytes} bytes instead of {file.Bytes}";
                throw new StorageException(
                    StorageFailure.Corrupt,
                    $"the store is incomplete: {PinnedDirectories.WithNames(path)} {problem}"
                );
            }
        }
    }

    private static long? LengthOf(string path)
    {
        var file = new FileInfo(path);
        try
        {
            if (file.LinkTarget is not null)
                file = (FileInfo)file.ResolveLinkTarget(returnFinalTarget: true)!;
            return file.Length;
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        catch (Exception failed) when (StorageErrors.Of(failed, "stat", path) is { } failure)
        {
            throw failure;
        }
    }
}
