using System.Globalization;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>Reads Linux's table of mounted file systems, which proc(5) describes.</summary>
internal static class MountFacts
{
    private const string Table = "/proc/self/mountinfo";

    /// <summary>
    /// Whether the directory's file system is mounted with the option "discard". False if that is unknown, and on other
    /// systems.
    /// </summary>
    public static bool Discards(string directory) => Discards(MountOf(directory));

    internal static bool Discards(string[] mount) =>
        mount is [.., var options] && options.Split(',').Contains("discard");

    /// <summary>
    /// The fields of the device's line, or none. A line reads "36 35 98:0 /root /mount options… - type source options".
    /// </summary>
    internal static string[] MountOf(IEnumerable<string> lines, uint major, uint minor)
    {
        var device = string.Create(CultureInfo.InvariantCulture, $"{major}:{minor}");
        return lines.Select(line => line.Split(' ')).FirstOrDefault(fields => fields[2] == device) ?? [];
    }

    private static string[] MountOf(string directory)
    {
        if (!OperatingSystem.IsLinux())
            return [];
        var descriptor = Libc.Open(directory, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            return [];
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        try
        {
            return Libc.FactsOf(handle) is { } facts ? MountOf(File.ReadLines(Table), facts.Major, facts.Minor) : [];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
