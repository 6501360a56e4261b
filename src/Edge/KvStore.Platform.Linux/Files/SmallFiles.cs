using System.Text;
using System.Text.Unicode;

namespace KvStore.Platform.Linux;

public static class SmallFiles
{
    public const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>
    /// The suffix of a file or directory that is staged beside the one that it will replace. A leftover with this
    /// suffix is deleted, so it must not be one that users give their own drafts, such as ".new".
    /// </summary>
    public const string Staged = ".kvstore-staged";

    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    /// <summary>
    /// Reads a UTF-8 file, keeping a byte order mark. Throws an IOException that names the file if it is unreadable,
    /// too long or not UTF-8 text.
    /// </summary>
    public static string ReadText(string path, int bytesMax)
    {
        var bytes = Read(path, file => SavedFiles.ReadBytes(file, bytesMax));
        if (bytes is [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..])
            throw new IOException($"{path} is in UTF-16; save it as UTF-8");
        return Utf8.IsValid(bytes) && !bytes.AsSpan().Contains((byte)0)
            ? _strict.GetString(bytes)
            : throw NotText(path);
    }

    /// <summary>
    /// Like <see cref="ReadText"/>, but follows and drops a byte order mark. For files that users copy around and only
    /// our programs read.
    /// </summary>
    public static string ReadSavedText(string path, int bytesMax)
    {
        var text = Read(path, file => SavedFiles.ReadText(file, bytesMax));
        return text.AsSpan().ContainsAny('\0', '\uFFFD') ? throw NotText(path) : text;
    }

    private static IOException NotText(string path) => new($"{path} is damaged, or is not text in UTF-8");

    private static T Read<T>(string path, Func<Stream, T> read)
    {
        try
        {
            using var file = new FileStream(
                path,
                FileMode.Open,
                FileAccess.Read,
                FileShare.ReadWrite | FileShare.Delete
            );
            return read(file);
        }
        catch (InvalidDataException unfit)
        {
            throw new IOException($"{path} {unfit.Message}", unfit);
        }
        catch (Exception missing)
            when (missing is FileNotFoundException or DirectoryNotFoundException or ArgumentException)
        {
            throw new IOException($"open {path}: no such file or directory", missing);
        }
        catch (UnauthorizedAccessException refused)
        {
            throw new IOException(
                $"open {path}: {(Directory.Exists(path) ? "is a directory" : "permission denied")}",
                refused
            );
        }
    }

    /// <summary>
    /// Writes a file that nobody uses yet, deleting an old one first, and syncs its content. Its name is not durable
    /// yet. The mode ignores the umask; a null owner is this process's user.
    /// </summary>
    public static void Create(string path, ReadOnlySpan<byte> content, UnixFileMode mode, FileOwner? owner)
    {
        File.Delete(path);
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = Private;
        using var file = new FileStream(path, options);
        owner?.Give(path);
        if (mode != Private)
            File.SetUnixFileMode(file.SafeFileHandle, mode);
        file.Write(content);
        OutputFiles.Finish(file);
    }

    /// <summary>Replaces a file atomically and durably.</summary>
    public static void Replace(string path, string text, UnixFileMode mode, FileOwner? owner) =>
        Replace(path, _strict.GetBytes(text), mode, owner);

    /// <summary>Replaces a file atomically and durably.</summary>
    public static void Replace(string path, ReadOnlySpan<byte> content, UnixFileMode mode, FileOwner? owner)
    {
        var staged = path + Staged;
        try
        {
            Create(staged, content, mode, owner);
            File.Move(staged, path, overwrite: true);
        }
        catch when (File.Exists(staged))
        {
            File.Delete(staged);
            throw;
        }

        FileNames.Sync(path);
    }
}
