using System.Globalization;
using System.Text;

namespace KvStore.Platform.Linux;

/// <summary>
/// A file for systemd's <c>EnvironmentFile=</c>, read by the rules of systemd.exec(5). These are not a shell's rules: a
/// comment needs a line of its own, quotation marks count only at the start of a value, and nothing is expanded.
/// Immutable.
/// </summary>
public sealed class EnvironmentFile
{
    /// <summary>The largest file that is read. Linux allows a program less than this for all its variables.</summary>
    private const int BytesMax = 4 * 1024 * 1024;

    private const string MarkedLine =
        "systemd ignores this line, because it begins with a byte order mark; save the file as UTF-8 without one";

    private const string EscapedInQuotes = "\"\\`$";

    private readonly List<(string Name, int Start, int End)> _assignments = [];
    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
    private readonly List<string> _problems = [];

    public EnvironmentFile(string text)
    {
        Text = text;
        for (var at = 0; at < text.Length; )
            at = IsBlank(text[at]) || IsLineEnd(text[at]) ? at + 1 : ReadLine(at);
    }

    public string Text { get; }

    /// <summary>The variables that the service gets. If one is repeated, the last value counts.</summary>
    public IReadOnlyDictionary<string, string> Values => _values;

    /// <summary>
    /// A message for each line that systemd reads differently than its author intended, with the line number and the
    /// correction.
    /// </summary>
    public IReadOnlyList<string> Problems => _problems;

    /// <exception cref="IOException">The file cannot be read, or systemd would refuse it.</exception>
    public static EnvironmentFile Read(string path) => new(SmallFiles.ReadText(path, BytesMax));

    public static bool IsName(string name) =>
        name.Length > 0
        && !char.IsAsciiDigit(name[0])
        && name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter == '_');

    /// <summary>
    /// A copy with the variable set, on the line of its last assignment, or removed if the value is null. All other
    /// lines stay.
    /// </summary>
    public EnvironmentFile With(string name, string? value)
    {
        if (_values.GetValueOrDefault(name) == value)
            return this;
        var line = value is null ? "" : $"{name}={Quoted(value)}\n";
        var text = Text.Length == 0 || IsLineEnd(Text[^1]) ? Text : Text + "\n";
        foreach (var (_, start, end) in _assignments.Where(assignment => assignment.Name == name).Reverse())
        {
            var next = text.AsSpan(end).StartsWith("\r\n", StringComparison.Ordinal)
                ? end + 2
                : Math.Min(end + 1, text.Length);
            text = text[..start] + line + text[next..];
            line = "";
        }

        return new EnvironmentFile(text + line);
    }

    private static string Quoted(string value) =>
        value.All(static letter =>
            char.IsAsciiLetterOrDigit(letter) || "_-+=.,:/@%[]".Contains(letter, StringComparison.Ordinal)
        )
            ? value
            : $"\"{string.Concat(value.Select(static letter => EscapedInQuotes.Contains(letter, StringComparison.Ordinal) ? $"\\{letter}" : $"{letter}"))}\"";

    private static bool IsBlank(char letter) => letter is ' ' or '\t';

    private static bool IsLineEnd(char letter) => letter is '\n' or '\r';

    /// <summary>Returns the position of the line's end, or of the end of a value that spans several lines.</summary>
    private int ReadLine(int start)
    {
        var end = Text.AsSpan(start).IndexOfAny('\n', '\r') is >= 0 and var length ? start + length : Text.Length;
        if (Text[start] is '#' or ';')
        {
            if (Text[end - 1] == '\\')
                Note(
                    start,
                    "systemd before version 254 ignores the line after a comment that ends with a backslash; remove the backslash"
                );
            return end;
        }

        var equals = Text.IndexOf('=', start, end - start);
        if (equals < 0)
        {
            Note(
                start,
                Text[start] == '\uFEFF' ? MarkedLine : "systemd ignores a line without \"=\"; write NAME=value"
            );
            return end;
        }

        var name = Text[start..equals].TrimEnd(' ', '\t');
        var at = equals + 1;
        var value = ReadValue(name, ref at);
        if (!IsName(name))
        {
            Note(
                start,
                name.StartsWith('\uFEFF')
                    ? MarkedLine
                    : $"systemd ignores this line, because \"{name}\" is not the name of a variable; write NAME=value"
            );
            return at;
        }

        _assignments.Add((name, start, at));
        _values[name] = value;
        return at;
    }

    private string ReadValue(string name, ref int at)
    {
        var value = new StringBuilder();
        for (; at < Text.Length && (IsBlank(Text[at]) || Text[at] is '"' or '\''); at = Math.Min(at + 1, Text.Length))
        {
            if (!IsBlank(Text[at]))
                ReadQuoted(name, value, ref at);
        }

        var start = at;
        var kept = value.Length;
        for (; at < Text.Length && !IsLineEnd(Text[at]); at = Math.Min(at + 1, Text.Length))
        {
            var isEscaped = Text[at] == '\\';
            if (isEscaped)
                at++;
            if (at < Text.Length && !IsLineEnd(Text[at]))
                value.Append(Text[at]);
            if (isEscaped || !IsBlank(Text[at]))
                kept = value.Length;
        }

        var unquoted = Text[(start - 1)..at].Replace('\t', ' ');
        if (unquoted.Contains(" #", StringComparison.Ordinal) || unquoted.Contains(" ;", StringComparison.Ordinal))
            Note(start, $"systemd keeps the comment as part of the value of {name}; move it to a line of its own");
        return value.ToString(0, kept);
    }

    /// <summary>Leaves <paramref name="at"/> on the closing quotation mark.</summary>
    private void ReadQuoted(string name, StringBuilder value, ref int at)
    {
        var start = at;
        var mark = Text[at];
        for (at++; at < Text.Length && Text[at] != mark; at++)
        {
            if (mark == '\'' || Text[at] != '\\' || at + 1 == Text.Length)
                value.Append(Text[at]);
            else if (EscapedInQuotes.Contains(Text[++at], StringComparison.Ordinal))
                value.Append(Text[at]);
            else if (Text[at] != '\n')
                value.Append('\\').Append(Text[at]);
        }

        // Detect an unclosed quotation. The apparent closing mark may really open the value of a later line.
        if (at == Text.Length || (Text.AsSpan(start, at - start).Contains('\n') && Text[at - 1] == '='))
            Note(
                start,
                $"the quotation mark of {name} is not closed, so its value takes the following lines; close it"
            );
    }

    private void Note(int at, string problem) =>
        _problems.Add(
            string.Create(CultureInfo.InvariantCulture, $"line {Text.AsSpan(0, at).Count('\n') + 1}: {problem}")
        );
}
