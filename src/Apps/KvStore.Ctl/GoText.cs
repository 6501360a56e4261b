using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// Text as bytes, like Go's strings. In this program, every text from outside (arguments, input lines, keys, values)
/// has one char per byte. It is converted back to bytes when it is written, so nothing is lost or replaced. Comments
/// call this the GoText form.
/// </summary>
internal static class GoText
{
    private static readonly UTF8Encoding _strictUtf8 = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    /// <summary>Converts bytes to chars from 0 to 255.</summary>
    public static string OfBytes(ReadOnlySpan<byte> bytes) => Encoding.Latin1.GetString(bytes);

    public static string OfBytes(ByteString bytes) => OfBytes(bytes.Span);

    /// <summary>Converts a normal .NET string, such as a member's name, to one char per UTF-8 byte.</summary>
    public static string Of(string text) => OfBytes(Encoding.UTF8.GetBytes(text));

    public static ByteString ToBytes(string text) => ByteString.CopyFrom(Encoding.Latin1.GetBytes(text));

    /// <summary>
    /// Converts to a normal .NET string, for names, passwords and paths. Invalid UTF-8 is refused, because replacing
    /// its bytes could make two different names the same.
    /// </summary>
    /// <exception cref="CtlException">The text is not valid UTF-8.</exception>
    public static string ToUnicode(string text) => Decode(text, Quote(text));

    /// <summary>As <see cref="ToUnicode"/>, for the path of a snapshot, an export or a report.</summary>
    public static string ToFilePath(string text) => FileNames.ResolveParents(ToUnicode(text));

    /// <summary>
    /// As <see cref="ToUnicode"/>, but the error does not contain the text. For passwords and tokens.
    /// </summary>
    public static string ToSecret(string text) => Decode(text, "the password or token");

    /// <summary>Converts to a normal .NET string for display. Invalid UTF-8 becomes U+FFFD.</summary>
    public static string ToShown(string text) => Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(text));

    /// <summary>
    /// Removes whitespace at both ends. string.Trim would also remove the bytes 0x85 and 0xA0, which can be the last
    /// byte of a letter.
    /// </summary>
    public static string Trim(string text) => text.Trim(' ', '\t', '\n', '\v', '\f', '\r');

    private static string Decode(string text, string name)
    {
        try
        {
            return _strictUtf8.GetString(Encoding.Latin1.GetBytes(text));
        }
        catch (DecoderFallbackException)
        {
            throw CtlException.BadArguments($"{name} is not valid UTF-8; only keys and values may contain other bytes");
        }
    }

    /// <summary>Go's strconv.Quote and `%q`.</summary>
    public static string Quote(string text)
    {
        // No byte needs more than the four characters of `\xff`.
        var buffer = ArrayPool<char>.Shared.Rent((4 * text.Length) + 2);
        var length = 0;
        buffer[length++] = '"';
        ReadOnlySpan<byte> rest = Encoding.Latin1.GetBytes(text);
        while (!rest.IsEmpty)
        {
            var isValid = Rune.DecodeFromUtf8(rest, out var rune, out var bytes) == OperationStatus.Done;
            var free = buffer.AsSpan(length);
            length += isValid ? WriteRune(free, rune, rest[..bytes]) : WriteEscape(free, 'x', rest[0], digits: 2);
            rest = rest[(isValid ? bytes : 1)..];
        }

        buffer[length++] = '"';
        var quoted = new string(buffer, 0, length);
        ArrayPool<char>.Shared.Return(buffer);
        return quoted;
    }

    /// <summary>Returns the number of characters written.</summary>
    private static int WriteRune(Span<char> destination, Rune rune, ReadOnlySpan<byte> encoded)
    {
        // The letters of the control characters from \a to \r.
        const string Letters = "abtnvfr";
        return rune.Value switch
        {
            '"' or '\\' => WriteEscape(destination, (char)rune.Value, number: 0, digits: 0),
            >= '\a' and <= '\r' => WriteEscape(destination, Letters[rune.Value - '\a'], number: 0, digits: 0),
            < ' ' or 0x7f => WriteEscape(destination, 'x', rune.Value, digits: 2),
            _ when rune.IsAscii || IsPrintable(rune) => WriteBytes(destination, encoded),
            < 0x10000 => WriteEscape(destination, 'u', rune.Value, digits: 4),
            _ => WriteEscape(destination, 'U', rune.Value, digits: 8),
        };
    }

    private static int WriteEscape(Span<char> destination, char letter, int number, int digits)
    {
        destination[0] = '\\';
        destination[1] = letter;
        for (var i = 0; i < digits; i++)
            destination[1 + digits - i] = "0123456789abcdef"[(number >> (4 * i)) & 0xf];
        return 2 + digits;
    }

    private static int WriteBytes(Span<char> destination, ReadOnlySpan<byte> bytes)
    {
        for (var i = 0; i < bytes.Length; i++)
            destination[i] = (char)bytes[i];
        return bytes.Length;
    }

    // Beyond ASCII, Go prints letters, marks, numbers, punctuation and symbols (strconv.IsPrint).
    private static bool IsPrintable(Rune rune) =>
        Rune.GetUnicodeCategory(rune) switch
        {
            UnicodeCategory.Control
            or UnicodeCategory.Format
            or UnicodeCategory.Surrogate
            or UnicodeCategory.PrivateUse
            or UnicodeCategory.OtherNotAssigned
            or UnicodeCategory.SpaceSeparator
            or UnicodeCategory.LineSeparator
            or UnicodeCategory.ParagraphSeparator => false,
            _ => true,
        };
}

/// <summary>
/// Reads lines as Go does: only a line feed ends a line, because a value may contain a carriage return.
/// </summary>
internal static class GoLines
{
    public static bool TryRead(TextReader input, out string line) => TryRead(input, InputLimit.BytesMin, out line);

    /// <summary>
    /// Reads a line without its line feed, one char per byte. If the input ends first, returns false and the rest. A
    /// line over `bytesMax` ends the program.
    /// </summary>
    public static bool TryRead(TextReader input, int bytesMax, out string line)
    {
        var text = new StringBuilder();
        var next = input.Read();
        for (; next is not (-1 or '\n'); next = input.Read())
        {
            if (text.Length == bytesMax)
                throw new CtlException(
                    ExitCode.InvalidInput,
                    FormattableString.Invariant($"a line of standard input is longer than {bytesMax} bytes")
                );
            text.Append((char)next);
        }

        line = text.ToString();
        return next == '\n';
    }
}

/// <summary>Reads a double-quoted Go string, as `%q` of fmt.Sscanf does.</summary>
internal static class GoUnquote
{
    /// <summary>Removes a quoted string from the start of the text. False if there is none.</summary>
    public static bool TryTake(ref string text, out string value)
    {
        value = "";
        if (text.Length == 0 || text[0] != '"')
            return false;
        var taken = new StringBuilder();
        for (var at = 1; at < text.Length; )
        {
            if (text[at] == '"')
            {
                value = taken.ToString();
                text = text[(at + 1)..];
                return true;
            }

            if (text[at] != '\\')
                taken.Append(text[at++]);
            else if (!TryTakeEscape(text, ref at, taken))
                return false;
        }

        return false;
    }

    private static bool TryTakeEscape(string text, ref int at, StringBuilder taken)
    {
        if (at + 1 >= text.Length)
            return false;
        const string Letters = "abfnrtv\\\"'";
        const string Meanings = "\a\b\f\n\r\t\v\\\"'";
        var letter = text[at + 1];
        at += 2;
        if (Letters.IndexOf(letter, StringComparison.Ordinal) is >= 0 and var index)
        {
            taken.Append(Meanings[index]);
            return true;
        }

        var digits = letter switch
        {
            'x' => 2,
            'u' => 4,
            'U' => 8,
            _ => 0,
        };
        if (digits == 0 || at + digits > text.Length)
            return false;
        var hex = text.AsSpan(at, digits);
        if (!uint.TryParse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number))
            return false;
        at += digits;
        if (letter == 'x')
            taken.Append((char)number);
        else if (Rune.IsValid(number))
            taken.Append(GoText.Of(new Rune(number).ToString()));
        else
            return false;
        return true;
    }
}

/// <summary>Splits a line of `txn` or interactive `watch` into words as etcdctl does (Argify).</summary>
internal static partial class GoWords
{
    public static List<string> Split(string line)
    {
        var words = new List<string>();
        foreach (Match match in Word().Matches(line))
        {
            var word = match.Value;
            if (word[0] == '\'')
            {
                words.Add(word[1..^1]);
            }
            else if (word[0] == '"')
            {
                if (!GoUnquote.TryTake(ref word, out var text))
                    throw new CtlException(ExitCode.InvalidInput, "bad quoted string");
                words.Add(text);
            }
            else
            {
                words.Add(word);
            }
        }

        return words;
    }

    /// <summary>The first quotation mark that <see cref="Split"/> drops because it has no partner, or null.</summary>
    public static string? UnclosedQuoteIn(string line) =>
        GoText.Trim(Word().Replace(line, "")) is [var mark, ..] ? mark.ToString() : null;

    // \s would also match 0x85 and 0xA0, which can be bytes of letters here.
    [GeneratedRegex(
        """
            "(?:[^"\\]|\\.)*"|'[^']*'|[^'"\t\n\f\r\x20][^\t\n\f\r\x20]*[^'"\t\n\f\r\x20]?
            """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.CultureInvariant
    )]
    private static partial Regex Word();
}
