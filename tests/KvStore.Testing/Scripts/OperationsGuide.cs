using System.Text.RegularExpressions;

namespace KvStore.Testing;

/// <summary>The named command blocks of the operator's guide. The name stands behind the language: <c>```sh backup</c>.</summary>
public static partial class OperationsGuide
{
    private static readonly string[] _pages = ["docs/OPERATIONS.md", "docs/operations/UPGRADE.md"];

    public static string Text { get; } = string.Concat(_pages.Select(page => File.ReadAllText(Path.Combine(Checkout.Root, page))));

    /// <summary>Name to commands. A fence without a name has the empty one, which OperationsGuideTests refuses.</summary>
    public static ILookup<string, string> Blocks { get; } =
        Fence().Matches(Text).ToLookup(match => match.Groups[1].Value.Trim(), match => match.Groups[2].Value, StringComparer.Ordinal);

    public static string Block(string name) => Blocks[name].Single();

    [GeneratedRegex(@"^```(?:sh)?([^\n]*)\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Fence();
}
