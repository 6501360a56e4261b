using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// A state of a history. The index orders states, and names one exactly. Times and revisions never fall, but may
/// repeat.
/// </summary>
public readonly record struct ArchivePosition(LogIndex Index, Revision Revision, DateTime Time)
{
    public override string ToString() => $"{ArchiveTimes.Text(Time)} (revision {Revision}, index {Index})";
}

/// <summary>An archive counts microseconds since 1970, in UTC.</summary>
public static class ArchiveTimes
{
    /// <summary>
    /// An archive that ends further in the future has met a wrong clock. Times never fall, so later changes get that
    /// time, too.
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

    /// <summary>The later of the two, as it would be read from an archive.</summary>
    internal static DateTime Later(DateTime first, DateTime second) =>
        FromMicros(ToMicros(first > second ? first : second));
}
