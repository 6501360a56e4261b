using System.Text.RegularExpressions;

namespace KvStore.Testing;

/// <summary>The commands and the programs in docs/develop/client.md.</summary>
public static partial class ClientPage
{
    private static readonly string _text = File.ReadAllText(Path.Combine(Checkout.Root, "docs/develop/client.md"));

    public static IReadOnlyList<string> Commands { get; } =
    [.. ShellBlock().Matches(_text).Select(static block => block.Groups[1].Value)];

    /// <summary>
    /// The example programs of docs/develop/client.md in order, each with the project type that its heading names.
    /// </summary>
    public static IReadOnlyList<(string Project, string Code)> Programs { get; } =
    [.. NumberedSection().Matches(_text).Select(static section => (section.Groups[1].Value, section.Groups[2].Value))];

    [GeneratedRegex("```sh\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex ShellBlock();

    [GeneratedRegex(@"\n### \d+\. [^\n]*\((\w+)\)\n.*?```csharp\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex NumberedSection();
}
