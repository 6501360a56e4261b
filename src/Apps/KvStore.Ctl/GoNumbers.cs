using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>Reads and writes numbers and durations as Go does, with its error texts.</summary>
internal static class GoNumbers
{
    /// <summary>
    /// Takes the radix from the prefix, as pflag does: 0x10, 0o20, 0b10000 and 1_6 are 16. But 016 is 16 too, not
    /// octal: existing scripts may pad numbers.
    /// </summary>
    public const int RadixOfPrefix = 0;

    /// <summary>Go's 64-bit strconv.ParseInt for radix 16, 10 or 0, with its error text.</summary>
    public static bool TryParseInt64(string text, int radix, out long value, out string error)
    {
        value = 0;
        error = "";
        var digits = text.Length > 0 && text[0] is '+' or '-' ? text.AsSpan(1) : text;
        var negative = text.StartsWith('-');
        if (radix == RadixOfPrefix)
            digits = PlainDigits(digits, out radix);
        if (digits.IsEmpty)
            return Fail(text, "invalid syntax", out error);
        var magnitude = 0UL;
        foreach (var c in digits)
        {
            var digit = char.IsAsciiHexDigit(c) ? Convert.ToInt32(c.ToString(), 16) : radix;
            if (digit >= radix)
                return Fail(text, "invalid syntax", out error);
            // After an overflow, continue with the maximum, because a later character may still be invalid.
            magnitude =
                magnitude > (ulong.MaxValue - (uint)digit) / (uint)radix
                    ? ulong.MaxValue
                    : (magnitude * (uint)radix) + (uint)digit;
        }

        if (magnitude > long.MaxValue + (negative ? 1UL : 0UL))
            return Fail(text, "value out of range", out error);
        value = unchecked(negative ? (long)(0 - magnitude) : (long)magnitude);
        return true;
    }

    /// <summary>Go's strconv.ParseUint(text, 0, 64), but only up to the maximum of a signed number.</summary>
    public static bool TryParseUnsigned(string text, out long value, out string error)
    {
        value = 0;
        error = "";
        if (text.Length > 0 && text[0] is not ('+' or '-') && TryParseInt64(text, RadixOfPrefix, out value, out error))
            return true;
        error = error.EndsWith("range", StringComparison.Ordinal)
            ? error.Replace("ParseInt", "ParseUint", StringComparison.Ordinal)
            : $"strconv.ParseUint: parsing {GoText.Quote(text)}: invalid syntax";
        return false;
    }

    /// <summary>Go's strconv.ParseUint(text, 16, 64), for member ids.</summary>
    public static bool TryParseHexUInt64(string text, out ulong value, out string error)
    {
        error = "";
        if (ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out value))
            return true;
        var isLong = text.Length > 0 && text.All(char.IsAsciiHexDigit);
        error =
            $"strconv.ParseUint: parsing {GoText.Quote(text)}: {(isLong ? "value out of range" : "invalid syntax")}";
        return false;
    }

    /// <summary>Go's time.ParseDuration, with its error text.</summary>
    public static bool TryParseDuration(string text, out TimeSpan value, out string error)
    {
        var isValid = GoDuration.TryParse(GoText.ToBytes(text).Span, out value, out var badUnit);
        var unit = badUnit is { } range ? text[range] : null;
        error = unit switch
        {
            null => $"time: invalid duration {GoText.Quote(text)}",
            "" => $"time: missing unit in duration {GoText.Quote(text)}",
            _ => $"time: unknown unit {GoText.Quote(unit)} in duration {GoText.Quote(text)}",
        };
        return isValid;
    }

    /// <summary>Go's time.Duration.String, in the form of <see cref="GoText"/>.</summary>
    public static string Duration(TimeSpan duration) => GoText.Of(GoDuration.Format(duration));

    /// <summary>Go's humanize.Bytes: decimal units, and one digit after the point for numbers below ten.</summary>
    public static string Size(ulong bytes)
    {
        string[] units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
        if (bytes < 10)
            return string.Create(CultureInfo.InvariantCulture, $"{bytes} B");
        var exponent = Math.Min((int)Math.Floor(Math.Log(bytes) / Math.Log(1000)), units.Length - 1);
        var value = Math.Floor((bytes / Math.Pow(1000, exponent) * 10) + 0.5) / 10;
        if (value < 10)
            return string.Create(CultureInfo.InvariantCulture, $"{value:0.0} {units[exponent]}");
        // Go rounds halves to the even number.
        var rounded = Math.Round(value, MidpointRounding.ToEven);
        return string.Create(CultureInfo.InvariantCulture, $"{rounded:0} {units[exponent]}");
    }

    /// <summary>
    /// The digits without prefix and underscores. Empty if an underscore is not between two digits, or between the
    /// prefix and a digit.
    /// </summary>
    private static string PlainDigits(ReadOnlySpan<char> number, out int radix)
    {
        (radix, var prefixLength) = number switch
        {
            ['0', 'x' or 'X', ..] => (16, 2),
            ['0', 'o' or 'O', ..] => (8, 2),
            ['0', 'b' or 'B', ..] => (2, 2),
            _ => (10, 0),
        };
        return number is ['_', ..] or [.., '_'] || number.Contains("__", StringComparison.Ordinal)
            ? ""
            : number[prefixLength..].ToString().Replace("_", "", StringComparison.Ordinal);
    }

    private static bool Fail(string text, string reason, out string error)
    {
        error = $"strconv.ParseInt: parsing {GoText.Quote(text)}: {reason}";
        return false;
    }
}
