using System.Text.RegularExpressions;

namespace KvStore.Server;

/// <summary>
/// Reads what the operator has added to a unit of systemd, in the place where `systemctl edit` writes it.
/// </summary>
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
        foreach (
            var assignment in LinesOf(unitFile)
                .Select(static line => Assignment().Match(line))
                .Where(static match => match.Success)
        )
        {
            // An empty value takes back the earlier ones.
            if (assignment.Groups["path"].Captures.Count == 0)
                paths.Clear();
            paths.AddRange(
                assignment
                    .Groups["path"]
                    .Captures.Select(static path => path.Value.TrimStart('-', '+'))
                    .Where(Path.IsPathRooted)
            );
        }

        return paths;
    }

    private static string[] LinesOf(string unitFile)
    {
        try
        {
            var dropIns = Directory.Exists(unitFile + ".d") ? Directory.GetFiles(unitFile + ".d", "*.conf") : [];
            return
            [
                .. dropIns
                    .Order(StringComparer.Ordinal)
                    .Prepend(unitFile)
                    .Where(File.Exists)
                    .SelectMany(File.ReadAllLines),
            ];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    [GeneratedRegex("""^\s*ReadWritePaths\s*=(?>\s*(?:"(?<path>[^"]*)"|'(?<path>[^']*)'|(?<path>\S+)))*""")]
    private static partial Regex Assignment();
}
