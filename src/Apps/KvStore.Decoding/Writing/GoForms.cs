using System.Globalization;

namespace KvStore.Decoding;

/// <summary>Times, durations and fractions in the forms that Kubernetes gets from Go.</summary>
internal static class GoForms
{
    private const ulong Second = 1_000_000_000;

    /// <summary>Null outside of the years 1 to 9999, which RFC 3339 can write.</summary>
    public static string? Time(long seconds, long nanoseconds, bool withMicroseconds)
    {
        if (
            seconds < DateTimeOffset.MinValue.ToUnixTimeSeconds()
            || seconds > DateTimeOffset.MaxValue.ToUnixTimeSeconds()
            || (ulong)nanoseconds >= Second
        )
            return null;
        var time = DateTimeOffset.FromUnixTimeSeconds(seconds).AddTicks(nanoseconds / 100);
        return time.ToString(
            withMicroseconds ? "yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'" : "yyyy-MM-dd'T'HH:mm:ss'Z'",
            CultureInfo.InvariantCulture
        );
    }

    /// <summary>Such as <c>1h0m2.5s</c> and <c>150ms</c>.</summary>
    public static string Duration(long nanoseconds)
    {
        var size = (ulong)Int128.Abs(nanoseconds);
        var minutes = size / (60 * Second);
        return (nanoseconds < 0 ? "-" : "")
            + size switch
            {
                0 => "0s",
                < 1000 => $"{size}ns",
                < 1_000_000 => In(size, 1000) + "µs",
                < Second => In(size, 1_000_000) + "ms",
                _ => (minutes >= 60 ? $"{minutes / 60}h" : "")
                    + (minutes > 0 ? $"{minutes % 60}m" : "")
                    + In(size % (60 * Second), Second)
                    + "s",
            };

        static string In(ulong value, ulong unit) =>
            ((decimal)value / unit).ToString("0.#########", CultureInfo.InvariantCulture);
    }

    public static string JsonNumber(double value) =>
        Shortest(value, exponentMin: -6, exponentMax: 20, exponentFormat: "+0;-0");

    /// <summary>A number of JSON as kubectl's YAML has it. One that a double cannot hold keeps its digits.</summary>
    public static string YamlNumber(string json) =>
        json.AsSpan().ContainsAny('.', 'e')
        && double.TryParse(json, CultureInfo.InvariantCulture, out var value)
        && double.IsFinite(value)
        && JsonNumber(value) == json
            ? Shortest(value, exponentMin: -4, exponentMax: 5, exponentFormat: "+00;-00")
            : json;

    /// <summary>
    /// The fewest digits that give the value back. The exponent is written if it is outside of the bounds.
    /// </summary>
    private static string Shortest(double value, int exponentMin, int exponentMax, string exponentFormat)
    {
        var sign = double.IsNegative(value) ? "-" : "";
        if (value == 0)
            return sign + "0";
        var parts = Math.Abs(value).ToString("R", CultureInfo.InvariantCulture).Split('E');
        var all = parts[0].Replace(".", "", StringComparison.Ordinal);
        var exponent =
            (parts is [_, var power] ? int.Parse(power, CultureInfo.InvariantCulture) : 0)
            + parts[0].Split('.')[0].Length
            - 1
            - all.AsSpan().IndexOfAnyExcept('0');
        var digits = all.Trim('0');
        if (exponent < exponentMin || exponent > exponentMax)
            return $"{sign}{digits.Insert(1, ".").TrimEnd('.')}e{exponent.ToString(exponentFormat, CultureInfo.InvariantCulture)}";
        return sign
            + (
                exponent < 0
                    ? "0." + new string('0', -exponent - 1) + digits
                    : digits.PadRight(exponent + 1, '0').Insert(exponent + 1, ".").TrimEnd('.')
            );
    }
}
