using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Identifies an archived state. The log index orders states and is unique. Times and revisions never decrease, but may
/// repeat.
/// </summary>
public readonly record struct ArchivePosition(LogIndex Index, Revision Revision, DateTime Time)
{
    public override string ToString() => $"{ArchiveTimes.Text(Time)} (revision {Revision}, index {Index})";
}

/// <summary>Converts the archive's timestamps, which are microseconds since 1970, in UTC.</summary>
public static class ArchiveTimes
{
    /// <summary>
    /// The tolerated clock error. If the archive's last change is dated further in the future than this, a member's
    /// clock was wrong. Timestamps never decrease, so later changes get the wrong time, too.
    /// </summary>
    public static readonly TimeSpan ClockErrorMax = TimeSpan.FromMinutes(1);

    private static readonly long _microsMax = ToMicros(DateTime.MaxValue);

    /// <summary>RFC 3339, with every digit that is stored.</summary>
    public static string Text(DateTime time) =>
        time.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);

    internal static long ToMicros(DateTime time) =>
        Math.Max(0, (time - DateTime.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);

    internal static DateTime FromMicros(long micros) =>
        DateTime.UnixEpoch.AddTicks(Math.Clamp(micros, 0, _microsMax) * TimeSpan.TicksPerMicrosecond);

    /// <summary>The later of two times, truncated to the archive's microseconds.</summary>
    internal static DateTime Later(DateTime first, DateTime second) =>
        FromMicros(ToMicros(first > second ? first : second));
}
