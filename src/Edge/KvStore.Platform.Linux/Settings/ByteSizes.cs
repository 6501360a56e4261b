using System.Globalization;

namespace KvStore.Platform.Linux;

/// <summary>
/// Reads sizes as people type them: 4096, 512MB, 1.5GiB, "2 g". Units with an i are powers of 1024, the other units
/// powers of 1000.
/// </summary>
public static class ByteSizes
{
    /// <summary>
    /// Parses a size only if it has a unit, and returns null otherwise. For flags that read a plain number by their own
    /// rules.
    /// </summary>
    public static long? WithUnit(string text) =>
        text.Length > 0 && char.IsAsciiLetter(text[^1]) && TryParse(text, out var bytes, out _) ? bytes : null;

    public static bool TryParse(string text, out long bytes, out string error)
    {
        bytes = 0;
        var unit = text.AsSpan().TrimStart("0123456789.");
        var factor = FactorOf(unit.Trim(' ').ToString().ToUpperInvariant());
        error = "expected a size such as 4096, 512MB or 1.5GiB";
        if (factor == 0)
            return false;
        var digits = text.AsSpan(0, text.Length - unit.Length);
        if (!decimal.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number))
            return false;
        error = "the size is too large";
        if (number > (decimal)long.MaxValue / factor)
            return false;
        // Rounded up, so that a small size does not become 0, which means unlimited.
        bytes = (long)decimal.Ceiling(number * factor);
        error = "";
        return true;
    }

    private static long FactorOf(string unit) =>
        (unit.EndsWith('B') ? unit[..^1] : unit) switch
        {
            "" => 1,
            "K" => 1_000,
            "M" => 1_000_000,
            "G" => 1_000_000_000,
            "T" => 1_000_000_000_000,
            "P" => 1_000_000_000_000_000,
            "E" => 1_000_000_000_000_000_000,
            "KI" => 1L << 10,
            "MI" => 1L << 20,
            "GI" => 1L << 30,
            "TI" => 1L << 40,
            _ => 0,
        };
}
