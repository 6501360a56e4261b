using System.Globalization;

namespace KvStore.Server;

/// <summary>Durations as Go writes them: signed decimal numbers with units, such as 300ms, 1.5h or 2h45m.</summary>
internal static class GoDuration
{
    /// <summary>The maximum of Go: 63 bits of nanoseconds, about 292 years.</summary>
    private const double TicksMax = long.MaxValue / TimeSpan.NanosecondsPerTick;

    private static readonly (string Unit, double Ticks)[] Units =
    [
        ("ns", 0.01),
        ("us", 10),
        ("µs", 10),
        ("μs", 10),
        ("ms", TimeSpan.TicksPerMillisecond),
        ("s", TimeSpan.TicksPerSecond),
        ("m", TimeSpan.TicksPerMinute),
        ("h", TimeSpan.TicksPerHour),
    ];

    public static bool TryParse(string text, out TimeSpan duration)
    {
        duration = TimeSpan.Zero;
        var negative = text.StartsWith('-');
        var rest = text.AsSpan(negative || text.StartsWith('+') ? 1 : 0);
        if (rest is "0")
            return true;
        if (rest.IsEmpty)
            return false;
        double ticks = 0;
        while (!rest.IsEmpty)
        {
            var digits = 0;
            while (digits < rest.Length && (char.IsAsciiDigit(rest[digits]) || rest[digits] == '.'))
                digits++;
            if (
                !double.TryParse(
                    rest[..digits],
                    NumberStyles.AllowDecimalPoint,
                    CultureInfo.InvariantCulture,
                    out var number
                )
            )
                return false;
            rest = rest[digits..];
            if (!TryTakeUnit(ref rest, out var unitTicks))
                return false;
            ticks += number * unitTicks;
        }

        if (ticks > TicksMax)
            return false;
        // A nanosecond is less than a tick. It must not become zero, which has a special meaning for many flags.
        if (ticks is > 0 and < 1)
            ticks = 1;
        duration = TimeSpan.FromTicks((long)(negative ? -ticks : ticks));
        return true;
    }

    /// <summary>In the form of etcd's log: 241.4µs, 3.2ms, 1m2.5s.</summary>
    public static string Format(TimeSpan duration)
    {
        if (duration < TimeSpan.Zero)
            return "-" + Format(duration.Negate());
        if (duration < TimeSpan.FromSeconds(1))
        {
            return duration == TimeSpan.Zero ? "0s"
                : duration < TimeSpan.FromMilliseconds(1)
                    ? string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMicroseconds:0.#}µs")
                : string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:0.####}ms");
        }

        var hours = (long)duration.TotalHours;
        var minutes = duration.Minutes;
        var seconds = string.Create(
            CultureInfo.InvariantCulture,
            $"{duration.Seconds + duration.Ticks % TimeSpan.TicksPerSecond / (decimal)TimeSpan.TicksPerSecond:0.#######}s"
        );
        return hours > 0 ? string.Create(CultureInfo.InvariantCulture, $"{hours}h{minutes}m{seconds}")
            : minutes > 0 ? string.Create(CultureInfo.InvariantCulture, $"{minutes}m{seconds}")
            : seconds;
    }

    private static bool TryTakeUnit(ref ReadOnlySpan<char> rest, out double ticks)
    {
        var length = 0;
        while (length < rest.Length && !char.IsAsciiDigit(rest[length]) && rest[length] != '.')
            length++;
        foreach (var (unit, unitTicks) in Units)
        {
            if (!rest[..length].SequenceEqual(unit))
                continue;
            rest = rest[length..];
            ticks = unitTicks;
            return true;
        }

        ticks = 0;
        return false;
    }
}
