using System.Globalization;
using System.Text;

namespace KvStore.Decoding;

/// <summary>Writes JSON as kubectl does: names in the order of their bytes, four spaces, and Go's escapes.</summary>
internal static class JsonText
{
    public static string Indented(Tree tree) => Append(new StringBuilder(), tree, depth: 0).Append('\n').ToString();

    /// <summary>Single-line JSON for people, without Go's escapes for HTML characters.</summary>
    public static string Compact(Tree tree) => Append(new StringBuilder(), tree, depth: null).ToString();

    /// <summary>Compares names in UTF-8 order. Ordinal order differs: UTF-16 puts surrogates before U+E000.</summary>
    public static int CompareNames(string one, string other)
    {
        var same = one.AsSpan().CommonPrefixLength(other);
        return same == one.Length || same == other.Length
            ? one.Length - other.Length
            : Rank(one[same]) - Rank(other[same]);

        static int Rank(char character) => char.IsSurrogate(character) ? character + 0x10000 : character;
    }

    public static void AppendEscape(StringBuilder json, char character)
    {
        var known = "\"\\\b\f\n\r\t".IndexOf(character, StringComparison.Ordinal);
        if (known >= 0)
            json.Append('\\').Append("\"\\bfnrt"[known]);
        else
            json.Append(CultureInfo.InvariantCulture, $"\\u{(int)character:x4}");
    }

    /// <summary>Appends a tree as JSON; on one line if <paramref name="depth"/> is null.</summary>
    private static StringBuilder Append(StringBuilder json, Tree tree, int? depth)
    {
        switch (tree)
        {
            case TreeMap { Fields.Count: > 0 } map:
                foreach (var (index, name) in map.Fields.Keys.Order(Comparer<string>.Create(CompareNames)).Index())
                {
                    json.Append(index == 0 ? '{' : ',');
                    NewLine(json, depth + 1);
                    AppendText(json, name, escapesHtml: depth is not null);
                    json.Append(depth is null ? ":" : ": ");
                    Append(json, map.Fields[name], depth + 1);
                }

                return NewLine(json, depth).Append('}');
            case TreeList { Items.Count: > 0 } list:
                foreach (var (index, item) in list.Items.Index())
                {
                    json.Append(index == 0 ? '[' : ',');
                    NewLine(json, depth + 1);
                    Append(json, item, depth + 1);
                }
                return NewLine(json, depth).Append(']');
            case TreeText text:
                return AppendText(json, text.Text, escapesHtml: depth is not null);
            case TreeHidden hidden:
                return AppendText(json, hidden.Label, escapesHtml: false);
            case TreeLiteral literal:
                return json.Append(literal.Json);
            default:
                return json.Append(tree is TreeMap ? "{}" : "[]");
        }
    }

    private static StringBuilder NewLine(StringBuilder json, int? depth) =>
        depth is { } levels ? json.Append('\n').Append(' ', 4 * levels) : json;

    private static StringBuilder AppendText(StringBuilder json, string text, bool escapesHtml)
    {
        json.Append('"');
        foreach (var character in text)
        {
            if (
                character is '"' or '\\'
                || TerminalText.IsUnsafe(character)
                || (escapesHtml && character is '<' or '>' or '&')
            )
                AppendEscape(json, character);
            else
                json.Append(character);
        }

        return json.Append('"');
    }
}
