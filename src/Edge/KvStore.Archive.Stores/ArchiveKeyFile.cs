using System.Text;

namespace KvStore.Archive.Stores;

/// <summary>Reads the text of a key file.</summary>
public static class ArchiveKeyFile
{
    /// <summary>Room for a thousand keys. The path may name a device that never ends.</summary>
    private const int BytesMax = 64 << 10;

    /// <exception cref="FormatException">The file cannot be read, or is too large.</exception>
    public static string Read(string path)
    {
        try
        {
            using var file = File.OpenRead(path);
            var bytes = new byte[BytesMax + 1];
            var length = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            return length <= BytesMax ? Encoding.UTF8.GetString(bytes, 0, length) : throw new FormatException("it is too large for a key file");
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new FormatException(failed.Message, failed);
        }
    }
}
