using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Decoding;

internal enum YamlStyle
{
    Plain,
    SingleQuoted,
    DoubleQuoted,
    Block,
}

/// <summary>The choices that YAML leaves to a writer, made as kubectl makes them.</summary>
internal static partial class YamlRules
{
    public static YamlStyle StyleOf(string text)
    {
        if (text.Any(NeedsEscape))
            return YamlStyle.DoubleQuoted;
        if (text.Contains('\n', StringComparison.Ordinal))
            return text[^1] == ' ' || text.Contains(" \n", StringComparison.Ordinal)
                ? YamlStyle.DoubleQuoted
                : YamlStyle.Block;
        return HasOtherType(text) ? YamlStyle.DoubleQuoted
            : Syntax().IsMatch(text) ? YamlStyle.SingleQuoted
            : YamlStyle.Plain;
    }

    /// <summary>
    /// True for characters that YAML output escapes. As in kubectl, these include all above U+FFFF; unlike in kubectl,
    /// also bidirectional marks.
    /// </summary>
    public static bool NeedsEscape(char character) =>
        (character != '\n' && TerminalText.IsUnsafe(character)) || char.IsSurrogate(character) || character >= 0xFFFE;

    /// <summary>
    /// Sorts keys as kubectl does. It uses its own merge sort, because the order is not transitive (2, 12, 1b, 2), so
    /// .NET's sorts may throw.
    /// </summary>
    public static List<string> InOrder(List<string> keys)
    {
        if (keys.Count < 2)
            return keys;
        var left = InOrder(keys[..(keys.Count / 2)]);
        var right = InOrder(keys[(keys.Count / 2)..]);
        var merged = new List<string>(keys.Count);
        for (int l = 0, r = 0; merged.Count < keys.Count; )
            merged.Add(l == left.Count || (r < right.Count && Compare(right[r], left[l]) < 0) ? right[r++] : left[l++]);
        return merged;
    }

    /// <summary>
    /// At the first difference, letters come after all other characters, and digits are compared as numbers.
    /// </summary>
    private static int Compare(string one, string other)
    {
        var same = one.AsSpan().CommonPrefixLength(other);
        if (same == one.Length || same == other.Length)
            return one.Length - other.Length;
        var a = one[same];
        var b = other[same];
        if (char.IsLetter(a) != char.IsLetter(b))
            return char.IsLetter(a) ? 1 : -1;
        // A zero that follows a non-zero digit is part of that number, not a leading zero.
        var isWithinNumber = (a == '0' || b == '0') && one.AsSpan(0, same).TrimEnd('0') is [.., >= '1' and <= '9'];
        var order = NumberAt(one).CompareTo(NumberAt(other));
        return order != 0 ? order : JsonText.CompareNames(one, other);

        (long Value, int End) NumberAt(string key)
        {
            var value = isWithinNumber ? 1L : 0L;
            var end = same;
            for (; end < key.Length && char.IsAsciiDigit(key[end]); end++)
                value = unchecked((value * 10) + key[end] - '0');
            return (value, end);
        }
    }

    /// <summary>Whether YAML 1.1 would read the text without quotes as null, a boolean, a number or a time.</summary>
    private static bool HasOtherType(string text)
    {
        if (text is not [(>= '0' and <= '9') or '+' or '-' or '.', ..])
            return Word().IsMatch(text);
        var digits = text.Replace("_", "", StringComparison.Ordinal);
        return Word().IsMatch(text)
            || Sexagesimal().IsMatch(text)
            || Integer().IsMatch(digits)
            || IsTime(text)
            || (Real().IsMatch(digits) && double.IsFinite(double.Parse(digits, CultureInfo.InvariantCulture)));
    }

    private static bool IsTime(string text) =>
        Time().Match(text) is { Success: true } time
        && DateOnly.TryParseExact(
            time.Groups[1].ValueSpan,
            "yyyy-M-d",
            CultureInfo.InvariantCulture,
            DateTimeStyles.None,
            out _
        );

    [GeneratedRegex(@"\A(?:[ #,\[\]{}&*!|>'""%@`]|[-?](?: |\z)|---|\.\.\.)|:(?: |\z)| #| \z")]
    private static partial Regex Syntax();

    [GeneratedRegex(
        @"\A(?:|~|null|Null|NULL|[yYnN]|yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF"
            + @"|\.(?:nan|NaN|NAN)|[-+]?\.(?:inf|Inf|INF))\z"
    )]
    private static partial Regex Word();

    [GeneratedRegex(@"\A[-+]?0(?:[xX]0*[0-9a-fA-F]{1,16}|[oO]0*[0-7]{1,21}|[bB]0*[01]{1,64})\z")]
    private static partial Regex Integer();

    [GeneratedRegex(@"\A[-+]?(?>\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?\z")]
    private static partial Regex Real();

    [GeneratedRegex(@"\A[-+]?[0-9][0-9_]*(?>(?::[0-5]?[0-9])+)(?:\.[0-9_]*)?\z")]
    private static partial Regex Sexagesimal();

    [GeneratedRegex(
        @"\A([0-9]{4}-[0-9]{1,2}-[0-9]{1,2})"
            + @"(?:[Tt](?:[01]?[0-9]|2[0-3])(?::[0-5]?[0-9]){2}(?:[.,][0-9]+)?(?:Z|[-+][0-9]{2}:[0-9]{2})| +(?:[01]?[0-9]|2[0-3])(?::[0-5]?[0-9]){2}(?:[.,][0-9]+)?)?\z"
    )]
    private static partial Regex Time();
}
