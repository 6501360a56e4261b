using System.Text.RegularExpressions;

namespace KvStore.Server;

/// <summary>Reads the operator's additions to a systemd unit, where `systemctl edit` writes them.</summary>
internal static partial class ServiceUnit
{
    public const string OwnFile = "/etc/systemd/system/kvstore.service";

    /// <summary>
    /// The values of ReadWritePaths= in a unit's file and its drop-in files. This isn't ideal: it misses a path with a
    /// specifier or an escape, and a continued line. That costs only a needless warning.
    /// </summary>
    public static List<string> WritablePaths(string unitFile)
    {
        List<string> paths = [];
        foreach (var line in LinesOf(unitFile))
        {
            var assignment = Assignment().Match(line);
            if (!assignment.Success)
                continue;
            var values = assignment.Groups["path"].Captures;
            // In systemd, an empty value resets the list.
            if (values.Count == 0)
                paths.Clear();
            paths.AddRange(values.Select(static path => path.Value.TrimStart('-', '+')).Where(Path.IsPathRooted));
        }

        return paths;
    }

    private static string[] LinesOf(string unitFile)
    {
        try
        {
            var dropIns = Directory.Exists(unitFile + ".d") ? Directory.GetFiles(unitFile + ".d", "*.conf") : [];
            var files = dropIns.Order(StringComparer.Ordinal).Prepend(unitFile).Where(File.Exists);
            return [.. files.SelectMany(File.ReadAllLines)];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    [GeneratedRegex("""^\s*ReadWritePaths\s*=(?>\s*(?:"(?<path>[^"]*)"|'(?<path>[^']*)'|(?<path>\S+)))*""")]
    private static partial Regex Assignment();
}
