using System.Text.Unicode;
using KvStore.Platform.Linux;

namespace KvStore.Archive.Stores;

public static class ArchiveKeyFile
{
    /// <summary>Room for a thousand keys. A limit is needed because the path may name an endless device.</summary>
    private const int BytesMax = 64 << 10;

    private const int RawKeyBytes = 32;

    /// <summary>Reads the text of a key file, in whichever encoding an editor has saved it.</summary>
    /// <exception cref="FormatException">
    /// The file cannot be read, is too large, or is not plain text (for example, compressed or encrypted).
    /// </exception>
    public static string Read(string path, Func<string, Stream> open)
    {
        try
        {
            using var file = open(path);
            var bytes = new byte[BytesMax + 1];
            var length = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            return length <= BytesMax
                ? TextOf(bytes[..length])
                : throw new FormatException("it is too large for a key file");
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new FormatException(failed.Message, failed);
        }
    }

    private static string TextOf(byte[] bytes)
    {
        if (SavedFiles.PackingOf(bytes) is { } packing)
            throw new FormatException($"it {packing}");
        if (bytes.Length == RawKeyBytes && !Utf8.IsValid(bytes))
            throw new FormatException("it has a key's 32 bytes, but not as text; convert it with `base64`");
        // Drop byte-order marks and the zeros of UTF-16 everywhere: after a new key is prepended with `cat`, they are
        // in the middle of the file.
        return string.Concat(
                SavedFiles.Decode(bytes).Where(static letter => letter is not ('\0' or '\uFEFF' or '\uFFFD'))
            )
            .ReplaceLineEndings("\n");
    }
}
