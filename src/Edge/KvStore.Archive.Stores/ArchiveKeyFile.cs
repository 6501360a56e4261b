using KvStore.Platform.Linux;

namespace KvStore.Archive.Stores;

public static class ArchiveKeyFile
{
    /// <summary>Room for a thousand keys. A limit is needed because the path may name an endless device.</summary>
    private const int BytesMax = 64 << 10;

    /// <summary>Reads the text of a key file.</summary>
    /// <exception cref="FormatException">
    /// The file cannot be read, is too large, or is not plain text (for example, compressed or encrypted).
    /// </exception>
    public static string Read(string path, Func<string, Stream> open)
    {
        try
        {
            using var file = open(path);
            var text = SavedFiles.ReadText(file, BytesMax);
            if (text.Contains('\0', StringComparison.Ordinal))
                throw new FormatException("it has a zero byte; keep its keys, and save them as text in UTF-8");
            // A rotation puts the new key first with `cat`, which leaves a byte-order mark in the middle of the file.
            return text.Replace("\uFEFF", "", StringComparison.Ordinal).ReplaceLineEndings("\n");
        }
        catch (InvalidDataException unfit)
        {
            throw new FormatException($"it {unfit.Message}", unfit);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new FormatException(failed.Message, failed);
        }
    }
}
