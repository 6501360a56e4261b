using Google.Protobuf;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine;

/// <summary>
/// Encodes a limit for the store and snapshots, as its <see cref="Limit"/> message. A limit with a byte rate is
/// preceded by a zero byte, which no message starts with, so that releases without byte rates refuse the record. They
/// would otherwise ignore the rate, and refuse a change that leaves only a byte rate while other members accept it (ADR
/// 0036).
/// </summary>
internal static class LimitRecords
{
    private const byte ByteRateMarker = 0;

    public static byte[] Encode(Limit record) =>
        record.BytesPerSecond == 0 ? record.ToByteArray() : [ByteRateMarker, .. record.ToByteArray()];

    /// <summary>Null if the stored value is malformed.</summary>
    public static Limit? Decode(ReadOnlySpan<byte> value)
    {
        var isMarked = value is [ByteRateMarker, ..];
        if (!Limit.Parser.TryParse(isMarked ? value[1..] : value, out var record))
            return null;
        var hasByteRate = record.BytesPerSecond != 0;
        return isMarked == hasByteRate ? record : null;
    }
}
