using System.Globalization;
using System.Text;

namespace KvStore.Primitives;

/// <summary>
/// Parses and prints durations as Go's package time does: signed decimal numbers with units, such as 300ms, 1.5h or
/// 2h45m.
/// </summary>
/// <remarks>
/// The server, kvctl and the decoder each compile this file. The only project that they share, Primitives, is a
/// published package, and this type is not for its users.
/// </remarks>
internal static class GoDuration
{
    private const long Microsecond = 1000;
    private const long Millisecond = 1000 * Microsecond;
    private const long Second = 1000 * Millisecond;
    private const long Minute = 60 * Second;
    private const long Hour = 60 * Minute;

    /// <summary>Go keeps nanoseconds in a signed 64-bit number, which ends at about 292 years.</summary>
    private const ulong MagnitudeMax = 1UL << 63;

    public static bool TryParse(string text, out TimeSpan duration) =>
        TryParse(Encoding.UTF8.GetBytes(text), out duration, out _);

    /// <summary>Go's time.ParseDuration.</summary>
    /// <param name="utf8">The text to parse.</param>
    /// <param name="duration">The result, rounded toward zero to 100 ns. Only a duration of zero gives zero.</param>
    /// <param name="badUnit">
    /// The position of an unknown unit, or an empty range for a missing unit. Otherwise null.
    /// </param>
    public static bool TryParse(ReadOnlySpan<byte> utf8, out TimeSpan duration, out Range? badUnit)
    {
        duration = TimeSpan.Zero;
        badUnit = null;
        var isNegative = utf8.StartsWith("-"u8);
        var position = isNegative || utf8.StartsWith("+"u8) ? 1 : 0;
        if (utf8[position..].SequenceEqual("0"u8))
            return true;
        UInt128 total = 0;
        do
        {
            if (!TryReadTerm(utf8, ref position, out var nanoseconds, out badUnit))
                return false;
            total += nanoseconds;
            if (total > MagnitudeMax)
                return false;
        } while (position < utf8.Length);

        if (total == MagnitudeMax && !isNegative)
            return false;
        var ticks = (long)((ulong)total / TimeSpan.NanosecondsPerTick);
        // A nanosecond is less than a tick. It must not become zero, which has a special meaning for many flags.
        if (ticks == 0 && total > 0)
            ticks = 1;
        duration = TimeSpan.FromTicks(isNegative ? -ticks : ticks);
        return true;
    }

    /// <summary>Go's time.Duration.String: 200ns, 241.4µs, 3.2ms, 1m2.5s.</summary>
    public static string Format(TimeSpan duration) =>
        FormatNanoseconds((decimal)duration.Ticks * TimeSpan.NanosecondsPerTick);

    /// <inheritdoc cref="Format"/>
    public static string FormatNanoseconds(decimal nanoseconds)
    {
        if (nanoseconds < 0)
            return "-" + FormatNanoseconds(-nanoseconds);
        return nanoseconds switch
        {
            0 => "0s",
            < Microsecond => WithUnit(nanoseconds, "ns"),
            < Millisecond => WithUnit(nanoseconds / Microsecond, "µs"),
            < Second => WithUnit(nanoseconds / Millisecond, "ms"),
            < Minute => Seconds(),
            < Hour => Minutes() + Seconds(),
            _ => Hours() + Minutes() + Seconds(),
        };

        string Hours() => WithUnit(decimal.Floor(nanoseconds / Hour), "h");
        string Minutes() => WithUnit(decimal.Floor(nanoseconds % Hour / Minute), "m");
        string Seconds() => WithUnit(nanoseconds % Minute / Second, "s");
    }

    private static string WithUnit(decimal amount, string unit) =>
        amount.ToString("0.#########", CultureInfo.InvariantCulture) + unit;

    /// <summary>Reads one number with its unit, such as the 45m of 2h45m.</summary>
    private static bool TryReadTerm(
        ReadOnlySpan<byte> utf8,
        ref int position,
        out UInt128 nanoseconds,
        out Range? badUnit
    )
    {
        nanoseconds = 0;
        badUnit = null;
        var wholeDigits = ReadDigits(utf8, ref position);
        ReadOnlySpan<byte> fractionDigits = [];
        if (utf8[position..].StartsWith("."u8))
        {
            position++;
            fractionDigits = ReadDigits(utf8, ref position);
        }

        if (wholeDigits.IsEmpty && fractionDigits.IsEmpty)
            return false;
        var (whole, wholeLength) = LeadingNumber(wholeDigits);
        if (wholeLength < wholeDigits.Length)
            return false;

        var unitStart = position;
        while (position < utf8.Length && utf8[position] != '.' && !char.IsAsciiDigit((char)utf8[position]))
            position++;
        if (NanosecondsOf(Encoding.UTF8.GetString(utf8[unitStart..position])) is not { } unit)
        {
            badUnit = unitStart..position;
            return false;
        }

        // Go scales the fraction in floating point, so 0.3333333333333333333h is exactly 20m.
        var (fraction, fractionLength) = LeadingNumber(fractionDigits);
        var scaledFraction = (ulong)(fraction * (unit / Math.Pow(10, fractionLength)));
        nanoseconds = ((UInt128)whole * unit) + scaledFraction;
        return true;
    }

    private static ReadOnlySpan<byte> ReadDigits(ReadOnlySpan<byte> utf8, scoped ref int position)
    {
        var start = position;
        while (position < utf8.Length && char.IsAsciiDigit((char)utf8[position]))
            position++;
        return utf8[start..position];
    }

    /// <summary>The value and the length of the longest prefix of the digits that is at most 2^63.</summary>
    private static (ulong Value, int Length) LeadingNumber(ReadOnlySpan<byte> digits)
    {
        ulong value = 0;
        for (var length = 0; length < digits.Length; length++)
        {
            var longer = ((UInt128)value * 10) + (uint)(digits[length] - '0');
            if (longer > MagnitudeMax)
                return (value, length);
            value = (ulong)longer;
        }

        return (value, digits.Length);
    }

    private static ulong? NanosecondsOf(string unit) =>
        unit switch
        {
            "ns" => 1,
            // Go accepts both the micro sign and the Greek letter mu.
            "us" or "\u00b5s" or "\u03bcs" => Microsecond,
            "ms" => Millisecond,
            "s" => Second,
            "m" => Minute,
            "h" => Hour,
            _ => null,
        };
}
