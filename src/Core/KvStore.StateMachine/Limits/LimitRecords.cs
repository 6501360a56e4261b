using Google.Protobuf;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine;

/// <summary>
/// The form of a limit in the store and in snapshots: its <see cref="Limit"/> message. If it has a byte rate, a zero
/// byte comes first. No message begins with that byte, so a release without byte rates refuses the record. Otherwise
/// that release would skip the figure, and refuse a change that leaves only this figure, while the other members accept
/// the change (ADR 0036).
/// </summary>
internal static class LimitRecords
{
    private const byte ByteRateMarker = 0;

    public static byte[] Encode(Limit record) =>
        record.BytesPerSecond == 0 ? record.ToByteArray() : [ByteRateMarker, .. record.ToByteArray()];

    /// <summary>Null if the value is malformed.</summary>
    public static Limit? Decode(ReadOnlySpan<byte> value)
    {
        var isMarked = value is [ByteRateMarker, ..];
        if (!Limit.Parser.TryParse(isMarked ? value[1..] : value, out var record))
            return null;
        var hasByteRate = record.BytesPerSecond != 0;
        return isMarked == hasByteRate ? record : null;
    }
}
