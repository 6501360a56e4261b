using KvStore.Grpc;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// The text of a configuration file. An invalid byte becomes U+FFFD, which is allowed only in comments
/// (<see cref="OddCharacters"/>).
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
            using var file = GivenFiles.OpenRead(path);
            return SavedFiles.ReadText(file, BytesMax);
        }
        catch (InvalidDataException unfit)
        {
            throw new ConfigurationException($"{flag}: {path} {unfit.Message}") { NamesFileFlag = true };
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
}
