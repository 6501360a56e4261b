using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Chooses the size of a snapshot's chunks, so that they fill the link but not its queue (ADR 0062). Heartbeats and
/// entries have connections of their own, but they wait in the same queue of a slow link as the chunks do.
/// </summary>
/// <remarks>
/// A fixed number of chunks is in flight. The shortest round trip is taken as that of an empty queue; whatever a round
/// trip takes beyond it is queueing time. Chunks grow while the queueing time is below a target, and shrink while it is
/// above. A saturated link delivers chunks at even intervals. So acknowledgements that arrive in a burst were delayed
/// by a busy process, not by the link, and smaller chunks would only slow that transfer down.
/// </remarks>
internal sealed class SnapshotPace(NodeOptions options)
{
    /// <summary>
    /// The smallest chunk is about one packet. A whole window of them takes a sixth of a second even at 50 kB/s.
    /// </summary>
    private const int ChunkBytesMin = 1024;

    /// <summary>
    /// Chunks grow by about this fraction in each round trip while the link's queue is empty. In a model of the link,
    /// twice this value made the queueing delay exceed its target by 50 %.
    /// </summary>
    private const double GainMax = 0.5;

    /// <summary>
    /// Chunks shrink by at most about this fraction in each round trip. That is slower than they grow, so that
    /// occasional pauses of a busy process do not starve the transfer.
    /// </summary>
    private const double GainMin = -0.25;

    private double _bytes = Math.Min(ChunkBytesMin, options.SnapshotChunkBytes);
    private TimeSpan _shortest = TimeSpan.MaxValue;
    private Instant _acknowledgedAt;

    /// <summary>The length of the next chunk's records before compression.</summary>
    public int ChunkBytes => (int)_bytes;

    /// <summary>
    /// Whether the chunks are far below their full size. Short pauses of a process do not cause that.
    /// </summary>
    public bool HoldsBack => _bytes < options.SnapshotChunkBytes / 2;

    private int Least => Math.Min(ChunkBytesMin, options.SnapshotChunkBytes);

    /// <summary>
    /// Changes the chunks at once, so that they take as much of the link when compression ends or begins.
    /// </summary>
    public void Scale(double factor) => _bytes = Math.Clamp(_bytes * factor, Least, options.SnapshotChunkBytes);

    public void OnAcknowledged(Instant madeAt, Instant now)
    {
        var roundTrip = now - madeAt;
        var gap = now - _acknowledgedAt;
        _acknowledgedAt = now;
        // Track the shortest round trip. When chunks are at their minimum size, take the current round trip even if it
        // is longer: the remaining delay is then not caused by the chunks, and the member must still catch up.
        if (roundTrip < _shortest || _bytes <= Least)
            _shortest = roundTrip;
        var queued = Math.Min((roundTrip - _shortest).TotalSeconds, gap.TotalSeconds * options.SnapshotWindowChunks);
        var gain = Math.Max(GainMax * (1 - (queued / options.SnapshotQueueDelay.TotalSeconds)), GainMin);
        _bytes = Math.Clamp(_bytes * (1 + (gain / options.SnapshotWindowChunks)), Least, options.SnapshotChunkBytes);
    }
}
