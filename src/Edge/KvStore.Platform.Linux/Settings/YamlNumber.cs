using System.Globalization;

namespace KvStore.Platform.Linux;

/// <summary>
/// Reads whole numbers in the forms that etcd accepts: 1_000, 0x3e8, 0o1750, 0b11 and +5. Also 1e3 and 1000.0, which
/// some programs write.
/// </summary>
public static class YamlNumber
{
    private const NumberStyles Decimal =
        NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent;

    /// <summary>
    /// Null for a text that is not a whole number or has two meanings: 0100 is 64 in YAML 1.1 and 100 in YAML 1.2, and
    /// 10.000 is ten thousand in many countries. Also null for 8.59E+09, which spreadsheets write for 8589934592.
    /// </summary>
    public static decimal? Read(string text)
    {
        var digits = text.Replace("_", "", StringComparison.Ordinal);
        var unsigned = digits.TrimStart('-', '+');
        if (digits.Length - unsigned.Length > 1)
            return null;
        if (unsigned.Length > 2 && unsigned[0] == '0' && char.ToLowerInvariant(unsigned[1]) is 'x' or 'o' or 'b')
            return InBase(unsigned) is { } value ? (digits[0] == '-' ? -(decimal)value : value) : null;
        if (
            !decimal.TryParse(digits, Decimal, CultureInfo.InvariantCulture, out var number)
            || number != decimal.Truncate(number)
        )
            return null;
        return IsOctalToo(unsigned, number) || IsGrouped(unsigned) || IsShortened(unsigned)
            ? null
            : decimal.Truncate(number);
    }

    private static ulong? InBase(string text)
    {
        var bits = char.ToLowerInvariant(text[1]) switch
        {
            'x' => 4,
            'o' => 3,
            _ => 1,
        };
        ulong value = 0;
        foreach (var digit in text.AsSpan(2))
        {
            var next = char.IsAsciiHexDigit(digit) ? Convert.FromHexString(['0', digit])[0] : byte.MaxValue;
            if (next >= 1 << bits || value >> (64 - bits) != 0)
                return null;
            value = (value << bits) | next;
        }

        return value;
    }

    private static bool IsOctalToo(string digits, decimal number) =>
        digits.Length > 1
        && digits[0] == '0'
        && !digits.AsSpan().ContainsAnyExceptInRange('0', '7')
        && InBase("0o" + digits) != Math.Abs(number);

    private static bool IsShortened(string digits) => digits is [_, '.', _, _, 'E', '+', _, _];

    private static bool IsGrouped(string digits) =>
        digits.Split('.') is [{ Length: > 0 and <= 3 } whole, "000"] && whole != "0";
}
