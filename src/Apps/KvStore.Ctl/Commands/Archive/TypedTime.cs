using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Ctl;

/// <summary>Reads a time as people type it, or as Go, systemd and `date` print it.</summary>
/// <remarks>It never guesses a zone or a day: a restore to the wrong hour loses data.</remarks>
internal static partial class TypedTime
{
    internal const RegexOptions Plain =
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture;

    private const string Examples =
        "write it like 2026-03-01T10:01:30Z, \"2026-03-01 11:01 +01:00\", \"today 11:01 Europe/Berlin\" or \"10m ago\"";

    private const string Months = "jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec";

    /// <summary>Unix timestamps from 2001 to 2286 have this many digits.</summary>
    private const int EpochDigits = 10;

    /// <summary>
    /// Parses a time. `now` and the result are in UTC. A time without a day or year is accepted only if it has occurred
    /// just once since `earliest`, the archive's first moment.
    /// </summary>
    /// <exception cref="FormatException">The text is invalid or ambiguous.</exception>
    public static DateTime Parse(string text, DateTime now, Func<DateTime?> earliest)
    {
        text = string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        try
        {
            if (text.Equals("now", StringComparison.OrdinalIgnoreCase))
                return now;
            if (Ago().Match(text) is { Success: true } ago)
                return now
                    - TimeSpan.FromSeconds(
                        ago.Groups["number"].Captures.Zip(ago.Groups["unit"].Captures, Seconds).Sum()
                    );
            if (text is ['@', .. var number] && OfEpoch(number) is { } epoch)
                return epoch;
            // Accept a Unix timestamp, as from `date +%s`, unless it is in the future: such digits are more likely a
            // date or a revision.
            if (text.Split('.')[0].Length == EpochDigits && OfEpoch(text) is { } bare && bare <= now)
                return bare;
            return Clock().Match(text) is { Success: true } clock
                ? OfClock(clock, now, earliest)
                : throw new FormatException(Examples);
        }
        catch (Exception range) when (range is ArgumentException or OverflowException)
        {
            throw new FormatException($"there is no such time; {Examples}");
        }
    }

    private static double Seconds(Capture number, Capture unit) =>
        double.Parse(number.Value, CultureInfo.InvariantCulture)
        * unit.Value.ToUpperInvariant() switch
        {
            "MS" => 0.001,
            "S" or "SEC" or "SECS" or "SECOND" or "SECONDS" => 1,
            "M" or "MIN" or "MINS" or "MINUTE" or "MINUTES" => 60,
            "H" or "HOUR" or "HOURS" => 3600,
            "D" or "DAY" or "DAYS" => 86_400,
            "W" or "WEEK" or "WEEKS" => 7 * 86_400,
            _ => throw new FormatException($"the unit {unit.Value} is unknown; use s, m, h, d or w"),
        };

    private static DateTime? OfEpoch(string text) =>
        decimal.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var seconds)
            ? DateTime.UnixEpoch.AddTicks((long)(seconds * TimeSpan.TicksPerSecond))
            : null;

    private static DateTime OfClock(Match clock, DateTime now, Func<DateTime?> earliest)
    {
        var name = clock.Groups["zone"].Value;
        var label = clock.Groups["label"].Value;
        var weekday = clock.Groups["weekday"].Value;
        var zone = TypedZone.Parse(name);
        var time = TimeOf(clock);
        if (label.Length > 0)
        {
            var isOffset = name[0] is '+' or '-';
            if (!isOffset || (TypedZone.OffsetOf(label) is { } offset && offset != zone.BaseUtcOffset))
                throw new FormatException($"it has the two zones {name} and {label}; give one");
        }

        var day = DayOf(clock, time, zone, now, earliest);
        var moment = InUtc(day, time, zone);
        // Refuse an out-of-season zone, such as CET in summer. Skip this check for a time with weekday, date and
        // seconds, which was printed by a program rather than typed.
        if (weekday.Length == 0 || !clock.Groups["day"].Success || !clock.Groups["second"].Success)
            TypedZone.CheckSeason(name, moment);
        return day.DayOfWeek.ToString().StartsWith(weekday, StringComparison.OrdinalIgnoreCase)
            ? moment
            : throw new FormatException($"{day:O} is a {day.DayOfWeek}; correct the date or the weekday");
    }

    private static TimeOnly TimeOf(Match clock)
    {
        var hour = Number(clock, "hour");
        if (clock.Groups["half"].Success)
            hour = hour is >= 1 and <= 12
                ? (hour % 12) + (clock.Groups["half"].Value is "p" or "P" ? 12 : 0)
                : throw new FormatException($"there is no such time; {Examples}");
        var ticks = long.Parse(
            clock.Groups["fraction"].Value.PadRight(7, '0').AsSpan(0, 7),
            CultureInfo.InvariantCulture
        );
        return new TimeOnly(hour, Number(clock, "minute"), Number(clock, "second")).Add(TimeSpan.FromTicks(ticks));
    }

    private static DateOnly DayOf(Match clock, TimeOnly time, TimeZoneInfo zone, DateTime now, Func<DateTime?> earliest)
    {
        var today = DateOnly.FromDateTime(TimeZoneInfo.ConvertTimeFromUtc(now, zone));
        var month = clock.Groups["name"].Success
            ? Array.FindIndex(Months.Split('|'), name =>
                name.Equals(clock.Groups["name"].Value, StringComparison.OrdinalIgnoreCase)
            ) + 1
            : Number(clock, "month");
        var year = Number(clock, "year");
        var day = Number(clock, "day");
        switch (clock.Groups["year"].Captures.Count, clock.Groups["day"].Success)
        {
            case (1, true):
                return new DateOnly(clock.Groups["year"].Length == 2 ? 2000 + year : year, month, day);
            case (0, true):
                var date = new DateOnly(
                    (month, day).CompareTo((today.Month, today.Day)) <= 0 ? today.Year : today.Year - 1,
                    month,
                    day
                );
                return OnlyOne(date, date.AddYears(-1), "a year; put it after the day");
            case (0, false) when clock.Groups["relative"].Success:
                return clock.Groups["relative"].Value.Equals("today", StringComparison.OrdinalIgnoreCase)
                    ? today
                    : today.AddDays(-1);
            case (0, false):
                var last = InUtc(today, time, zone) <= now ? today : today.AddDays(-1);
                return OnlyOne(last, last.AddDays(-1), "a day; put the date, today or yesterday before it");
            default:
                throw new FormatException(Examples);
        }

        DateOnly OnlyOne(DateOnly latest, DateOnly before, string missing) =>
            InUtc(before, time, zone) >= earliest()
                ? throw new FormatException($"it is ambiguous without {missing}")
                : latest;
    }

    private static int Number(Match clock, string name) =>
        clock.Groups[name].Success ? int.Parse(clock.Groups[name].ValueSpan, CultureInfo.InvariantCulture) : 0;

    private static DateTime InUtc(DateOnly day, TimeOnly time, TimeZoneInfo zone) =>
        day.ToDateTime(time) is var local && zone.IsAmbiguousTime(local)
            ? throw new FormatException(
                "it is ambiguous, because the clocks were set back then; give an offset such as +01:00"
            )
            : TimeZoneInfo.ConvertTimeToUtc(local, zone);

    [GeneratedRegex(@"^((?<number>[0-9]+(\.[0-9]+)?) *(?<unit>(?>[a-z]+)) *)+ ago$", Plain)]
    private static partial Regex Ago();

    [GeneratedRegex(
        $$"""
            ^((?<weekday>mon|tue|wed|thu|fri|sat|sun)[a-z]*,?\ )?
            ( (?<year>[0-9]{4})[-/](?<month>[0-9]{2})[-/](?<day>[0-9]{2})[T\ ]
            | (?<name>{{Months}})[a-z]*\ (?<day>[0-9]{1,2}),?\ ((?<year>[0-9]{4}),?\ )?
            | (?<day>[0-9]{1,2})[-\ ](?<name>{{Months}})[a-z]*([-\ ](?<year>[0-9]{4}|[0-9]{2}))?\ # Go has formats with two digits for the year
            | (?<relative>today|yesterday)\ )?
            (?<hour>[0-9]{1,2}):(?<minute>[0-9]{2})(:(?<second>[0-9]{2})([.,](?<fraction>[0-9]+))?)?(\ ?(?<half>[ap])m\b)?
            (\ (?<year>[0-9]{4}))?
            (\ ?(?<zone>(?>[a-z+-][\w:/+-]*))(\ (?<label>(?-i:[A-Z][A-Za-z]{2,4})|[+-][0-9]{2,4}))?)?  # Go names the zone after its offset
            (\ (?<year>[0-9]{4}))?
            (\ m=[+-][0-9.]+ | ;\ [\w\ ]+\ ago)?$  # Go's monotonic clock, and the age in `systemctl status`
            """,
        Plain | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Clock();
}
