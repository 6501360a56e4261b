using System.Text.RegularExpressions;

namespace KvStore.Server;

/// <summary>
/// Version 0.1.1 ignored keys in capitals, and read letters that were not UTF-8 as U+FFFD. With such a configuration
/// file, it kept the data in a directory other than the configured one. This version would find an empty directory
/// there, so the member must not start.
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
        var text = File.ReadAllText(configFile);
        var named = ValueOf(text, "data-dir") ?? (ValueOf(text, "name") ?? ServerOptions.NameFlag.Default) + ".etcd";
        // Version 0.1.1 read an umlaut in Latin-1 so. The file may have been saved as UTF-8 since.
        var lost = string.Concat(dataDirectory.Select(static letter => char.IsAscii(letter) ? letter : '\ufffd'));
        foreach (var former in new[] { named, lost })
        {
            if (Path.GetFullPath(former) != Path.GetFullPath(dataDirectory) && HasData(former))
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
    /// A key and its value, without quotation marks and comments: in a line of its own, or among others in JSON.
    /// </summary>
    [GeneratedRegex(
        """^[ \t{]*["']?(?<key>data-dir|name)["']?[ \t]*:[ \t]*["']?(?<value>[^\r\n"']+?)["']?[ \t]*,?[ \t]*(?: #[^\r\n]*)?\r?$"""
            + """|[{,][ \t]*"(?<key>data-dir|name)"\s*:\s*"(?<value>[^\r\n"]+)["]""",
        RegexOptions.Multiline
    )]
    private static partial Regex Setting();
}
