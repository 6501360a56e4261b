using System.Buffers.Binary;

namespace KvStore.Grpc.Client;

/// <summary>
/// Closes a connection on which nothing at all arrives after a keep-alive ping, as Go's client does. .NET's HTTP
/// handler accepts only the ping's acknowledgement, which on a slow link queues behind a large message. Uses the system
/// clock, like the handler's pings.
/// </summary>
internal sealed class PingTimer(DialedStream connection, TimeSpan timeout)
{
    // RFC 9113 section 4.1: a frame has its length (3 bytes), type, flags and stream (4 bytes), then its payload.
    private const int HeadBytes = 9;
    private const byte Ping = 6;

    /// <summary>
    /// Starts the timer if the frames contain a keep-alive ping. The handler writes only whole frames. Its pings that
    /// measure the round trip have a negative number as their payload.
    /// </summary>
    public void OnWriting(ReadOnlySpan<byte> frames)
    {
        while (frames.Length > HeadBytes)
        {
            if (frames[3] == Ping && frames[4] == 0 && (sbyte)frames[HeadBytes] >= 0)
                _ = CloseIfSilentAsync(connection.Reads);
            var length = HeadBytes + (int)(BinaryPrimitives.ReadUInt32BigEndian(frames) >> 8);
            frames = frames[Math.Min(length, frames.Length)..];
        }
    }

    private async Task CloseIfSilentAsync(int reads)
    {
        await Task.Delay(timeout).ConfigureAwait(false);
        if (connection.IsOpen && connection.Reads == reads)
            connection.Abort();
    }
}
