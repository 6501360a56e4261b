using System.Globalization;

namespace KvStore.Decoding;

/// <summary>Times and fractions in the forms that Kubernetes gets from Go.</summary>
internal static class GoForms
{
    private const ulong Second = 1_000_000_000;

    /// <summary>Formats a time in RFC 3339. Null outside of the years 1 to 9999, which that format can write.</summary>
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

    public static string JsonNumber(double value) =>
        Shortest(value, exponentMin: -6, exponentMax: 20, exponentFormat: "+0;-0");

    /// <summary>
    /// Formats a JSON number as kubectl's YAML does. A number that a double cannot hold stays unchanged.
    /// </summary>
    public static string YamlNumber(string json)
    {
        if (!json.AsSpan().ContainsAny('.', 'e') || !double.TryParse(json, CultureInfo.InvariantCulture, out var value))
            return json;
        var isExact = double.IsFinite(value) && JsonNumber(value) == json;
        return isExact ? Shortest(value, exponentMin: -4, exponentMax: 5, exponentFormat: "+00;-00") : json;
    }

    /// <summary>The shortest text that round-trips, with an exponent only outside of the given bounds.</summary>
    private static string Shortest(double value, int exponentMin, int exponentMax, string exponentFormat)
    {
        var sign = double.IsNegative(value) ? "-" : "";
        if (value == 0)
            return sign + "0";
        var parts = Math.Abs(value).ToString("R", CultureInfo.InvariantCulture).Split('E');
        var all = parts[0].Replace(".", "", StringComparison.Ordinal);
        var writtenExponent = parts is [_, var power] ? int.Parse(power, CultureInfo.InvariantCulture) : 0;
        var wholeDigits = parts[0].Split('.')[0].Length;
        var leadingZeros = all.AsSpan().IndexOfAnyExcept('0');
        var exponent = writtenExponent + wholeDigits - 1 - leadingZeros;
        var digits = all.Trim('0');
        if (exponent < exponentMin || exponent > exponentMax)
            return $"{sign}{digits.Insert(1, ".").TrimEnd('.')}e{exponent.ToString(exponentFormat, CultureInfo.InvariantCulture)}";
        if (exponent < 0)
            return sign + "0." + new string('0', -exponent - 1) + digits;
        return sign + digits.PadRight(exponent + 1, '0').Insert(exponent + 1, ".").TrimEnd('.');
    }
}
