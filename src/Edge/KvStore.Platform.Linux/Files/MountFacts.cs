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
    public static bool Discards(string directory)
    {
        if (!OperatingSystem.IsLinux())
            return false;
        var descriptor = Libc.Open(directory, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            return false;
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        try
        {
            return Libc.FactsOf(handle) is { } facts && Discards(File.ReadLines(Table), facts.Major, facts.Minor);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>A line of the table reads "36 35 98:0 /root /mount options… - type source options".</summary>
    internal static bool Discards(IEnumerable<string> lines, uint major, uint minor)
    {
        var device = string.Create(CultureInfo.InvariantCulture, $"{major}:{minor}");
        var mount = lines.Select(line => line.Split(' ')).FirstOrDefault(fields => fields[2] == device);
        return mount is [.., var options] && options.Split(',').Contains("discard");
    }
}
