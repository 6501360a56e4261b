using System.Buffers.Binary;

namespace KvStore.PeerTransport;

/// <summary>The answer to a probe: the member's time of day in Unix milliseconds, 8 bytes big-endian.</summary>
internal static class PeerClock
{
    /// <summary>As in etcd, a larger difference between two clocks is reported.</summary>
    private const long DriftMillisecondsMax = 1000;

    public static byte[] Answer(DateTimeOffset now)
    {
        var answer = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(answer, now.ToUnixTimeMilliseconds());
        return answer;
    }

    /// <summary>
    /// A lower bound on the difference between the two clocks; null if it is small or unknown. The peer has read its
    /// clock at some moment between the two given times, so a slow answer is never taken for drift.
    /// </summary>
    public static TimeSpan? HighDrift(ReadOnlySpan<byte> answer, DateTimeOffset sent, DateTimeOffset received)
    {
        if (!BinaryPrimitives.TryReadInt64BigEndian(answer, out var theirs))
            return null;
        theirs = Math.Clamp(theirs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds());
        var drift = Math.Max(sent.ToUnixTimeMilliseconds() - theirs, theirs - received.ToUnixTimeMilliseconds());
        return drift > DriftMillisecondsMax ? TimeSpan.FromMilliseconds(drift) : null;
    }
}
