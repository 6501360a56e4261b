using System.Text.RegularExpressions;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Stops a start that would miss the data of version 0.1.1. That version ignored keys in capitals, and read non-UTF-8
/// letters as U+FFFD, so it may have used another directory than the configured one.
/// </summary>
internal static partial class FormerDataDirectory
{
    /// <exception cref="ConfigurationException">
    /// The data is in the directory that version 0.1.1 used, and the configured one has none.
    /// </exception>
    public static void Check(string configFile, string dataDirectory)
    {
        if (HasData(dataDirectory))
            return;
        var text = GivenFiles.ReadAllText(configFile);
        var named = ValueOf(text, "data-dir") ?? (ValueOf(text, "name") ?? ServerOptions.NameFlag.Default) + ".etcd";
        // Version 0.1.1 read Latin-1 letters such as umlauts as U+FFFD. The file may have been saved as UTF-8 since.
        var lost = string.Concat(dataDirectory.Select(static letter => char.IsAscii(letter) ? letter : '\ufffd'));
        foreach (var former in new[] { named, lost })
        {
            if (HasData(former) && Path.GetFullPath(former) != Path.GetFullPath(dataDirectory))
            {
                throw new ConfigurationException(
                    $"this member's data is in {former}, because version 0.1.1 read this file differently; move it to {dataDirectory}, or set data-dir to {former}"
                )
                {
                    Setting = "data-dir",
                };
            }
        }
    }

    /// <summary>Whether a member was started in this directory.</summary>
    public static bool HasData(string directory) => Directory.Exists(Path.Combine(directory, "member"));

    private static string? ValueOf(string text, string key) =>
        Setting().Matches(text).LastOrDefault(match => match.Groups["key"].Value == key)?.Groups["value"].Value;

    /// <summary>
    /// Matches data-dir or name and its value, without quotes and comments, on its own line or within JSON.
    /// </summary>
    [GeneratedRegex(
        """^[ \t{]*["']?(?<key>data-dir|name)["']?[ \t]*:[ \t]*["']?(?<value>[^\r\n"']+?)["']?[ \t]*,?[ \t]*(?: #[^\r\n]*)?\r?$"""
            + """|[{,][ \t]*"(?<key>data-dir|name)"\s*:\s*"(?<value>[^\r\n"]+)["]""",
        RegexOptions.Multiline
    )]
    private static partial Regex Setting();
}
