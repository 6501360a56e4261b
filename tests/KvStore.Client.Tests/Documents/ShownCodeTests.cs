using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Every C# block in the client's documentation must be compiled and run by a test. So it must occur in the Examples
/// folder, or in a program of <see cref="PageProgramTests"/>.
/// </summary>
public sealed partial class ShownCodeTests
{
    private static readonly string[] _documents =
    [
        "docs/develop/client.md",
        "docs/develop/hosting.md",
        "src/Client/KvStore.Client/README.md",
        "src/Client/KvStore.Client.Extensions/README.md",
    ];

    [Fact]
    public void EveryShownLine_IsInAnExample_InOrder()
    {
        var examples = Directory
            .EnumerateFiles(Path.Combine(Checkout.Root, "tests/KvStore.Client.Tests/Examples"), "*.cs")
            .Select(File.ReadAllText)
            .Concat(ClientPage.Programs.Select(static program => program.Code))
            .Select(code => "\n" + string.Join('\n', Lines(code.Split('\n'))) + "\n")
            .ToArray();
        var shown = _documents
            .SelectMany(document => Blocks(document).Select(block => (Document: document, Block: block)))
            .ToArray();
        shown.Length.Should().BeGreaterThan(10);
        var unknown =
            from each in shown
            where
                !Array.Exists(examples, example => example.Contains("\n" + each.Block + "\n", StringComparison.Ordinal))
            select each.Document + ":\n" + each.Block;
        unknown.Should().BeEmpty();
    }

    [Fact]
    public void ShownPrefixes_OfSettingsCacheAndKeyRing_DoNotOverlap()
    {
        string[] documents =
        [
            .. _documents,
            "docs/develop/integrations.md",
            "src/Client/KvStore.Client.DataProtection/README.md",
        ];
        var uses = documents
            .SelectMany(Blocks)
            .SelectMany(static block => PrefixUse().Matches(block))
            .Select(static use => (Method: use.Groups[1].Value, Prefix: use.Groups[2].Value))
            .ToArray();
        uses.DistinctBy(static use => use.Method).Should().HaveCount(3);
        foreach (var (method, prefix) in uses)
            uses.Should()
                .NotContain(other =>
                    other.Method != method && other.Prefix.StartsWith(prefix, StringComparison.Ordinal)
                );
    }

    [GeneratedRegex(@"(BindKvStore|AddKvStoreCache|PersistKeysToKvStore)\(\s*""([^""]*)""")]
    private static partial Regex PrefixUse();

    private static IEnumerable<string> Blocks(string document)
    {
        var parts = File.ReadAllText(Path.Combine(Checkout.Root, document)).Split("```csharp\n");
        return parts
            .Skip(1)
            .Select(part =>
                string.Join('\n', Lines(part[..part.IndexOf("```", StringComparison.Ordinal)].Split('\n')))
            );
    }

    // Indentation differs between a document and a method, and blank lines are a matter of taste.
    private static IEnumerable<string> Lines(IEnumerable<string> text) =>
        text.Select(line => line.Trim()).Where(line => line.Length > 0);
}
