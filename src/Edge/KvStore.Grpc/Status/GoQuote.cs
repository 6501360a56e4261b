using System.Globalization;
using System.Text;

namespace KvStore.Grpc;

/// <summary>Quotes a text like Go's `%q`.</summary>
internal static class GoQuote
{
    private const string Named = "\a\b\f\n\r\t\v";
    private const string NamesOfNamed = "abfnrtv";

    /// <summary>Quotes a header value, in which each character is one byte.</summary>
    public static string Quote(string text) => Quote(text, static c => c is > '~' and < (char)0x100);

    public static string QuoteText(string text) => Quote(text, static c => c == '\x7f');

    private static string Quote(string text, Func<char, bool> isEscaped)
    {
        var quoted = new StringBuilder(text.Length + 2).Append('"');
        foreach (var c in text)
        {
            if (c is '"' or '\\')
                quoted.Append('\\').Append(c);
            else if (Named.IndexOf(c, StringComparison.Ordinal) is >= 0 and var name)
                quoted.Append('\\').Append(NamesOfNamed[name]);
            else if (c < ' ' || isEscaped(c))
                quoted.Append(CultureInfo.InvariantCulture, $"\\x{(int)c:x2}");
            else
                quoted.Append(c);
        }

        return quoted.Append('"').ToString();
    }
}
