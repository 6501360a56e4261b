using System.Collections.Concurrent;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>A connection on which a peer sends to this member.</summary>
/// <param name="From">The peer that sends.</param>
/// <param name="Channel">The channel of its frames, or null if the connection carries calls.</param>
/// <param name="Serial">Higher for a connection that was accepted later.</param>
/// <param name="Ended">Cancelled when this member should stop reading the connection.</param>
internal sealed record IncomingStream(MemberId From, PeerChannel? Channel, long Serial, CancellationToken Ended);

/// <summary>Tracks the open connections from peers, so that this member can end them. Thread-safe.</summary>
internal sealed class IncomingStreams
{
    private readonly ConcurrentDictionary<IncomingStream, CancellationTokenSource> _open = new();
    private long _serials;

    public IncomingStream Add(MemberId from, PeerChannel? channel, CancellationTokenSource ended)
    {
        var stream = new IncomingStream(from, channel, Interlocked.Increment(ref _serials), ended.Token);
        _open[stream] = ended;
        return stream;
    }

    public void Remove(IncomingStream stream) => _open.TryRemove(stream, out _);

    public bool HasAnyOf(MemberId member) => _open.Any(open => open.Key.From == member);

    public void EndAllOf(MemberId member) => End(stream => stream.From == member);

    /// <summary>
    /// Ends the earlier connections of the same peer and channel. The peer has abandoned them, but a proxy may still
    /// deliver their frames, and old heartbeats would keep this member following a leader that is gone. Call this at
    /// the first frame, not at the handshake, because a handshake may belong to an attempt that the peer has given up.
    /// </summary>
    public void EndThoseSupersededBy(IncomingStream newer) =>
        End(stream => stream.From == newer.From && stream.Channel == newer.Channel && stream.Serial < newer.Serial);

    private void End(Func<IncomingStream, bool> isChosen)
    {
        foreach (var (stream, ended) in _open)
        {
            try
            {
                if (isChosen(stream))
                    ended.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // The connection has just ended by itself.
            }
        }
    }
}
