using System.Globalization;

namespace KvStore.Server;

/// <summary>
/// Finds invisible or look-alike characters from word processors, web pages and conversions. With them, a member would
/// use another name or directory, and miss its data.
/// </summary>
internal static class OddCharacters
{
    private const string Quotes = "“”„‟‘’‚‛";
    private const char Minus = '−';

    /// <summary>The error in a value and how to correct it, or null.</summary>
    /// <param name="value">The value from the file.</param>
    /// <param name="isDirectory">True: the value is correct if a directory with this name exists.</param>
    public static string? Describe(string value, bool isDirectory = false)
    {
        if (isDirectory && Directory.Exists(value))
            return null;
        if (value.Length > 0 && (IsQuote(value[0]) || IsQuote(value[^1])))
            return $"{value} has typographic quotation marks; use plain quotation marks or none";
        for (var i = 0; i < value.Length; i++)
        {
            if (Describe(value[i]) is { } odd)
                return $"\"{value}\" has {odd}";
            if (isDirectory && DescribeInDirectory(value, i) is { } other)
                return $"\"{value}\" has {other}, and this directory does not exist; type a plain character, or create the directory if the name is correct";
        }

        return null;
    }

    private static bool IsQuote(char character) => Quotes.Contains(character, StringComparison.Ordinal);

    private static string? Describe(char character) =>
        char.GetUnicodeCategory(character) switch
        {
            _ when character == '\uFFFD' =>
                "a character that is not UTF-8, or was lost when the file was converted; type it again and save the file as UTF-8",
            UnicodeCategory.SpaceSeparator when character != ' ' =>
                $"a special space ({Code(character)}); type a plain space",
            // Allow the two zero-width joiners, which some scripts and emoji need.
            UnicodeCategory.Format when character is not ('\u200C' or '\u200D') =>
                $"an invisible character ({Code(character)}); remove it",
            _ => null,
        };

    private static string? DescribeInDirectory(string value, int at) =>
        value[at] switch
        {
            Minus => $"a minus sign ({Code(Minus)})",
            var dash when dash != '-' && char.GetUnicodeCategory(dash) == UnicodeCategory.DashPunctuation =>
                $"a long dash ({Code(dash)})",
            >= '\u0300' and <= '\u036F' and var accent when at > 0 && char.IsAsciiLetter(value[at - 1]) =>
                $"an accent as a separate character ({Code(accent)}), as macOS writes it",
            _ => null,
        };

    private static string Code(char character) => string.Create(CultureInfo.InvariantCulture, $"U+{(int)character:X4}");
}
