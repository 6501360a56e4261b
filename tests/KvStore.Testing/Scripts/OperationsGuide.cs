using System.Text.RegularExpressions;

namespace KvStore.Testing;

/// <summary>
/// The named command blocks of the operator's guide. The name stands behind the language: <c>```sh backup</c>.
/// </summary>
public static partial class OperationsGuide
{
    private static readonly string[] _pages =
    [
        "start/cluster",
        "operate/members",
        "operate/settings",
        "operate/upgrade",
        "operate/security",
        "operate/backup",
        "operate/move",
        "operate/monitor",
        "troubleshoot/index",
        "reference/procedures",
    ];

    private static readonly string _whole = string.Concat(
        _pages.Select(page => File.ReadAllText(Path.Combine(Checkout.Root, $"docs/{page}.md")))
    );

    /// <summary>Without the blocks that run playbooks.</summary>
    public static string Text { get; } = Playbook().Replace(_whole, "");

    /// <summary>The commands of the blocks that are named <c>ansible-PLAYBOOK</c>, by the playbook.</summary>
    public static IReadOnlyDictionary<string, string> Playbooks { get; } =
        Playbook()
            .Matches(_whole)
            .ToDictionary(match => match.Groups[1].Value, match => match.Groups[2].Value, StringComparer.Ordinal);

    /// <summary>
    /// Name to commands. A fence without a name has the empty one, which OperationsGuideTests refuses.
    /// </summary>
    public static ILookup<string, string> Blocks { get; } =
        Fence()
            .Matches(Text)
            .ToLookup(match => match.Groups[1].Value.Trim(), match => match.Groups[2].Value, StringComparer.Ordinal);

    public static string Block(string name) => Blocks[name].Single();

    [GeneratedRegex(@"^```(?:sh)?([^\n]*)\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Fence();

    [GeneratedRegex(@"^```sh ansible-(\S+)\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Playbook();
}
