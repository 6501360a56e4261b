using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Architecture.Tests;

/// <summary>Builds a generated Markdown page line by line.</summary>
internal sealed partial class MarkdownPage
{
    private readonly StringBuilder _text = new();

    public static string Code(string text) => text.Length == 0 ? "" : $"`{text}`";

    /// <summary>
    /// Converts plain text to Markdown: flags and URLs become code, and characters that would start a tag or emphasis
    /// are escaped.
    /// </summary>
    public static string Prose(string text) =>
        Special()
            .Replace(text, static found => found.Value switch
                {
                    ['`', ..] => found.Value,
                    [var sign] => $"\\{sign}",
                    var word => Code(word),
                });

    /// <summary>Fails unless the committed page has this text. With KVSTORE_REWRITE=1, writes it first.</summary>
    /// <param name="name">The page's path, relative to the root of the checkout.</param>
    /// <param name="text">The text that was just generated.</param>
    public static void Compare(string name, string text)
    {
        var path = Path.Combine(Checkout.Root, name);
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllText(path, text);
        File.ReadAllText(path).Should().Be(text, $"KVSTORE_REWRITE=1 writes {name} from the code");
    }

    public void Heading(string heading)
    {
        EndBlock();
        _text.Append(heading).Append("\n\n");
    }

    public void Line(string text) => _text.Append(text).Append('\n');

    public void Paragraph(string text)
    {
        EndBlock();
        Line(text);
    }

    public void Table(IReadOnlyList<string> columns, IEnumerable<IReadOnlyList<string>> rows)
    {
        Paragraph($"| {string.Join(" | ", columns)} |");
        Line(string.Concat(Enumerable.Repeat("|---", columns.Count)) + "|");
        foreach (var row in rows)
            Line($"| {string.Join(" | ", row.Select(cell => cell.Replace("|", "\\|", StringComparison.Ordinal)))} |");
    }

    /// <summary>Returns the whole page, ending with a note that it is generated and must not be edited.</summary>
    public string MadeFrom(string source)
    {
        Paragraph(
            $"<!-- Generated from {source}. Do not edit; run `KVSTORE_REWRITE=1 ./build.sh test architecture`. -->"
        );
        return ToString();
    }

    public override string ToString() => _text.ToString();

    private void EndBlock()
    {
        if (_text.Length > 1 && _text[^2] != '\n')
            _text.Append('\n');
    }

    [GeneratedRegex(@"`[^`]*`|(?<![\w-])--[a-z][a-z0-9-]*|\b[a-z0-9]+://[^\s,;)]*[^\s,;.)]|[<*$@\[]")]
    private static partial Regex Special();
}
