using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Writes a private file whole or not at all: under another name first, which is synced and then renamed. The directory
/// is synced last, so that the file survives a loss of power.
/// </summary>
internal static class WholeFile
{
    public static async Task<T> WriteAsync<T>(string target, string part, Func<FileStream, Task<T>> write)
    {
        try
        {
            T result;
            await using (var file = Create(part))
            {
                result = await write(file);
                OutputFiles.Sync(file);
            }

            File.Move(part, target, overwrite: true);
            FileNames.Sync(target);
            return result;
        }
        catch (ArgumentOutOfRangeException tooLarge)
        {
            // .NET throws this for EFBIG: the file reached the limit of `ulimit -f` or of the file system.
            File.Delete(part);
            throw new IOException($"write {part}: file too large", tooLarge);
        }
        catch
        {
            File.Delete(part);
            throw;
        }
    }

    private static FileStream Create(string path)
    {
        // The file contains keys. Create it private, because a later chmod would not stop a reader who has opened it.
        var created = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
            created.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        if (File.Exists(path))
            File.Delete(path);
        return new FileStream(path, created);
    }
}
