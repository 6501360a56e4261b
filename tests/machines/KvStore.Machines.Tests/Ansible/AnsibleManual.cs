using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>Reads the manual's code blocks whose opening fence names them <c>ansible-NAME</c>.</summary>
internal static partial class AnsibleManual
{
    private static readonly ILookup<string, string> _blocks = Directory
        .EnumerateFiles(Path.Combine(Checkout.Root, "docs"), "*.md", SearchOption.AllDirectories)
        .SelectMany(page => Fence().Matches(File.ReadAllText(page)))
        .ToLookup(block => block.Groups[1].Value, block => block.Groups[2].Value, StringComparer.Ordinal);

    /// <summary>
    /// Returns a named block, which must be identical on all pages that have it. The playbook `takeover` has no block,
    /// because the manual says to run it like `create`.
    /// </summary>
    public static string Block(string name) =>
        name == "takeover"
            ? Block("create").Replace("create", name, StringComparison.Ordinal)
            : _blocks[name].Distinct(StringComparer.Ordinal).Single();

    [GeneratedRegex(@"^```\w+ ansible-([^\n]+)\n(.*?)\n```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Fence();
}
