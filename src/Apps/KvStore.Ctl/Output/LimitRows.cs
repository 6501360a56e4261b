using System.Globalization;
using Google.Protobuf;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.Ctl;

internal static class LimitRows
{
    public static string[] Heads => ["prefix", "keys", "bytes", "writes per second", "bytes per second"];

    public static string[] Of(LimitUse use) =>
        [
            Shown(use.Limit.Prefix),
            Share(use.UsedKeys, use.Limit.Keys, Number),
            Share(use.UsedBytes, use.Limit.Bytes, static bytes => GoNumbers.Size((ulong)bytes)),
            use.Limit.WritesPerSecond == 0 ? "unlimited" : Number(use.Limit.WritesPerSecond),
            use.Limit.BytesPerSecond == 0 ? "unlimited" : GoNumbers.Size((ulong)use.Limit.BytesPerSecond),
        ];

    public static string Line(LimitUse use)
    {
        var cells = Of(use);
        return $"{cells[0]}: keys {cells[1]}, bytes {cells[2]}, writes per second {cells[3]}"
            + (use.Limit.BytesPerSecond == 0 ? "" : $", bytes per second {cells[4]}");
    }

    public static string Shown(ByteString prefix) => GoText.Quote(GoText.OfBytes(prefix));

    private static string Share(long used, long limit, Func<long, string> format) =>
        limit == 0
            ? $"{format(used)} (unlimited)"
            : $"{format(used)} of {format(limit)} ({Number(used * 100 / limit)}%)";

    private static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}
