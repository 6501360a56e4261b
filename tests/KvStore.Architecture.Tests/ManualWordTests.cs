using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>Checks the words of the pages for users. The generated pages include all help texts.</summary>
public sealed class ManualWordTests
{
    [Theory]
    [InlineData(@"processor\stime", "CPU time")]
    [InlineData(@"control\sgroup", "cgroup")]
    [InlineData(@"memory\stable", "memtable")]
    [InlineData(@"security\shole", "vulnerability")]
    [InlineData(@"\b(founds|founders?)\b", "bootstraps, or initial member")]
    public void Pages_UseTheTermThatPeopleSearchFor(string pattern, string usualTerm) =>
        Pages()
            .Where(page => Regex.IsMatch(ProseOf(page), pattern, RegexOptions.IgnoreCase))
            .Should()
            .BeEmpty($"the usual term is: {usualTerm}");

    private static IEnumerable<string> Pages() =>
        Directory
            .EnumerateFiles(Path.Combine(Checkout.Root, "docs"), "*.md", SearchOption.AllDirectories)
            .Where(static page => !page.Contains("/docs/internals/", StringComparison.Ordinal))
            .Concat(Directory.EnumerateFiles(Checkout.Root, "*.md"));

    /// <summary>Leaves out code and quoted messages, which keep their released words.</summary>
    private static string ProseOf(string page) => Regex.Replace(File.ReadAllText(page), "(?s)```.*?```|`[^`]*`", "");
}
