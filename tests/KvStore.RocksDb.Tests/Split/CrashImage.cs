namespace KvStore.RocksDb.Tests;

internal static class CrashImage
{
    /// <summary>Copies the files of an open store as a kill would leave them, without its memory tables.</summary>
    public static void Take(string directory, string image)
    {
        while (!TryCopy(directory, image))
            Directory.Delete(image, recursive: true);
    }

    /// <summary>False if RocksDB's background work has changed the set of files meanwhile.</summary>
    private static bool TryCopy(string directory, string image)
    {
        Directory.CreateDirectory(image);
        try
        {
            var before = ManifestBytes(directory);
            foreach (var file in new DirectoryInfo(directory).GetFiles().Where(static file => file.Name != "LOCK"))
                file.CopyTo(Path.Combine(image, file.Name));
            return ManifestBytes(directory) == before;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }

    private static long ManifestBytes(string directory) =>
        new DirectoryInfo(directory).GetFiles("MANIFEST-*").Sum(static file => file.Length);
}
