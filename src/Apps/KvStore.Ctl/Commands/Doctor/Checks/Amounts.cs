using static System.FormattableString;

namespace KvStore.Ctl;

internal static class Amounts
{
    public static string Bytes(double bytes) => GoNumbers.Size(ulong.CreateSaturating(bytes));

    public static string Count(double count) => Invariant($"{count:N0}");

    public static string Percent(double ratio) => Invariant($"{Math.Floor(100 * ratio):0} %");

    public static string Time(double seconds) =>
        seconds switch
        {
            < 2 => Invariant($"{seconds * 1000:0} ms"),
            < 2 * 60 => Invariant($"{seconds:0} seconds"),
            < 2 * 3600 => Invariant($"{seconds / 60:0} minutes"),
            < 2 * 86400 => Invariant($"{seconds / 3600:0} hours"),
            _ => Invariant($"{seconds / 86400:N0} days"),
        };
}
