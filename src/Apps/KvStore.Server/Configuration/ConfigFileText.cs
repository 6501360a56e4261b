using KvStore.Grpc;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// The text of a configuration file, from UTF-8, UTF-16 or UTF-32 (YAML 1.2, chapter 5.2). A byte of any other encoding
/// becomes U+FFFD, which is allowed only in comments (<see cref="OddCharacters"/>).
/// </summary>
internal static class ConfigFileText
{
    /// <summary>A configuration has about a page. A larger file is probably not a configuration.</summary>
    private const int BytesMax = 1 << 20;

    /// <exception cref="ConfigurationException">The file cannot be read, or is too large.</exception>
    public static string Read(string path, string flag)
    {
        try
        {
            return SavedFiles.Decode(ReadBytes(path, flag));
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new ConfigurationException($"open {path}: no such file or directory");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"open {path}: {unreadable.Message}");
        }
    }

    /// <summary>Reads without asking for the length, because the file may be an endless device.</summary>
    private static byte[] ReadBytes(string path, string flag)
    {
        using var file = GivenFiles.OpenRead(path);
        var bytes = new byte[BytesMax + 1];
        var length = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        return length <= BytesMax
            ? bytes[..length]
            : throw new ConfigurationException($"{flag}: {path} is larger than {BytesMax} bytes")
            {
                NamesFileFlag = true,
            };
    }
}
