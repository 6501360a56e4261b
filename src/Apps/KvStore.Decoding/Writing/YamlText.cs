using System.Globalization;
using System.Text;

namespace KvStore.Decoding;

/// <summary>
/// Writes YAML as kubectl does: two spaces, lists level with their key, and long text folded at the first space after
/// column 80. <see cref="YamlRules"/> chooses the quotes and the order of keys.
/// </summary>
internal sealed class YamlText
{
    private const int Width = 80;

    /// <summary>A longer key is written in YAML's explicit form: after <c>?</c>, on its own line.</summary>
    private const int KeyBytesMax = 128;

    private readonly StringBuilder _yaml = new();
    private int _lineStart;

    private int Column => _yaml.Length - _lineStart;

    public static string Of(Tree tree)
    {
        var writer = new YamlText();
        writer.Write(tree, indent: 0);
        writer.NewLine(0);
        return writer._yaml.ToString();
    }

    /// <summary>Writes a tree from the current column; further lines begin at <paramref name="indent"/>.</summary>
    private void Write(Tree tree, int indent)
    {
        switch (tree)
        {
            case TreeMap { Fields.Count: > 0 } map:
                foreach (var (index, name) in YamlRules.InOrder([.. map.Fields.Keys]).Index())
                {
                    if (index > 0)
                        NewLine(indent);
                    WriteField(name, map.Fields[name], indent);
                }

                break;
            case TreeList { Items.Count: > 0 } list:
                foreach (var (index, item) in list.Items.Index())
                {
                    if (index > 0)
                        NewLine(indent);
                    WriteAfter("- ", item, indent);
                }

                break;
            case TreeText text:
                WriteText(text.Text, Math.Max(indent, 2), folds: true);
                break;
            case TreeHidden hidden:
                WriteText(hidden.Label, indent, folds: false);
                break;
            default:
                _yaml.Append(
                    tree is TreeLiteral literal ? GoForms.YamlNumber(literal.Json)
                    : tree is TreeMap ? "{}"
                    : "[]"
                );
                break;
        }
    }

    private void WriteField(string name, Tree value, int indent)
    {
        if (Encoding.UTF8.GetByteCount(name) > KeyBytesMax || name.AsSpan().ContainsAny("\n\r\u0085\u2028\u2029"))
        {
            WriteAfter("? ", new TreeText(name), indent);
            NewLine(indent);
            WriteAfter(": ", value, indent);
            return;
        }

        WriteText(name, indent, folds: false);
        if (value is not (TreeMap { Fields.Count: > 0 } or TreeList { Items.Count: > 0 }))
        {
            WriteAfter(": ", value, indent);
            return;
        }

        var inner = value is TreeMap ? indent + 2 : indent;
        _yaml.Append(':');
        NewLine(inner);
        Write(value, inner);
    }

    private void WriteAfter(string indicator, Tree value, int indent)
    {
        _yaml.Append(indicator);
        Write(value, indent + 2);
    }

    private void WriteText(string text, int indent, bool folds)
    {
        var style = YamlRules.StyleOf(text);
        if (style == YamlStyle.Block)
        {
            WriteBlock(text, indent);
            return;
        }

        var quote = style switch
        {
            YamlStyle.DoubleQuoted => "\"",
            YamlStyle.SingleQuoted => "'",
            _ => "",
        };
        _yaml.Append(quote);
        for (var i = 0; i < text.Length; i++)
        {
            var character = text[i];
            if (folds && Column > Width && CanFoldAt(text, i, style))
            {
                NewLine(indent);
                _yaml.Append(text[i + 1] == ' ' ? "\\" : "");
            }
            else if (
                style == YamlStyle.DoubleQuoted
                && (character is '"' or '\\' or '\n' || YamlRules.NeedsEscape(character))
            )
            {
                WriteEscape(char.IsSurrogatePair(text, i) ? char.ConvertToUtf32(character, text[++i]) : character);
            }
            else
            {
                _yaml.Append(character, style == YamlStyle.SingleQuoted && character == '\'' ? 2 : 1);
            }
        }

        _yaml.Append(quote);
    }

    private static bool CanFoldAt(string text, int index, YamlStyle style)
    {
        var isInnerSpace = text[index] == ' ' && index > 0 && index < text.Length - 1;
        if (!isInnerSpace || text[index - 1] == ' ')
            return false;
        return text[index + 1] != ' ' || style == YamlStyle.DoubleQuoted;
    }

    private void WriteEscape(int character)
    {
        var known =
            character > char.MaxValue
                ? -1
                : "\0\a\b\t\n\v\f\r\e\"\\\u0085\u2028\u2029".IndexOf((char)character, StringComparison.Ordinal);
        var escape = character switch
        {
            _ when known >= 0 => "0abtnvfre\"\\NLP"[known..(known + 1)],
            <= 0xFF => "x" + character.ToString("X2", CultureInfo.InvariantCulture),
            <= 0xFFFF => "u" + character.ToString("X4", CultureInfo.InvariantCulture),
            _ => "U" + character.ToString("X8", CultureInfo.InvariantCulture),
        };
        _yaml.Append('\\').Append(escape);
    }

    /// <summary>
    /// Writes a literal block. Its header gives the indentation if the first line cannot show it, and whether the text
    /// ends with no, one or more line breaks.
    /// </summary>
    private void WriteBlock(string text, int indent)
    {
        var indentation = text[0] is ' ' or '\n' ? "2" : "";
        var chomping = text switch
        {
            "\n" or [.., '\n', '\n'] => "+",
            [.., '\n'] => "",
            _ => "-",
        };
        _yaml.Append('|').Append(indentation).Append(chomping);
        var lines = text.AsSpan(0, text[^1] == '\n' ? text.Length - 1 : text.Length);
        foreach (var line in lines.Split('\n'))
        {
            NewLine(lines[line].IsEmpty ? 0 : indent);
            _yaml.Append(lines[line]);
        }
    }

    private void NewLine(int indent)
    {
        _lineStart = _yaml.Append('\n').Length;
        _yaml.Append(' ', indent);
    }
}
