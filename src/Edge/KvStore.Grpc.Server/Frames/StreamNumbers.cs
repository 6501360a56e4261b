namespace KvStore.Grpc.Server;

/// <summary>
/// Translates between the client's and Kestrel's stream numbers. They are equal until <see cref="LateFrames"/> inserts
/// a stream. The inserted stream takes the client's next number, so Kestrel's numbers of later streams are higher. One
/// thread inserts; any thread translates.
/// </summary>
/// <remarks>
/// The last stream in a GOAWAY frame is not translated. Too high a number is safe: the client never treats a processed
/// call as unprocessed.
/// </remarks>
internal sealed class StreamNumbers
{
    /// <summary>
    /// The most gaps (stream numbers inserted for Kestrel) per connection, which take 32 KiB. Only trailers sent after
    /// their call has ended cause gaps, and no gRPC client sends trailers.
    /// </summary>
    private const int GapsMax = 4096;

    /// <summary>Clients use only odd stream numbers.</summary>
    private const int Step = 2;

    // In ascending order. Replaced as a whole, so that readers need no lock.
    private volatile Gap[] _gaps = [];

    public bool AreSame => _gaps.Length == 0;

    /// <summary>
    /// Reserves a Kestrel stream number after the client's last stream. False if too many were inserted.
    /// </summary>
    public bool TryInsertAfter(int lastStream, out int inserted)
    {
        inserted = 0;
        var gaps = _gaps;
        var last = gaps.Length == 0 ? default : gaps[^1];
        var gap = new Gap(lastStream, last.Offset + Step);
        var kept = last.After == lastStream ? gaps.Length - 1 : gaps.Length;
        if (kept == GapsMax || (long)gap.After + gap.Offset > int.MaxValue)
            return false;
        _gaps = [.. gaps.AsSpan(0, kept), gap];
        inserted = gap.After + gap.Offset;
        return true;
    }

    public int ToServer(int stream)
    {
        var gaps = _gaps;
        for (var i = gaps.Length - 1; i >= 0; i--)
        {
            if (stream > gaps[i].After)
                return (int)Math.Min((long)stream + gaps[i].Offset, int.MaxValue);
        }

        return stream;
    }

    /// <summary>The client's number for Kestrel's stream; null for an inserted stream.</summary>
    public int? ToClient(int stream)
    {
        var gaps = _gaps;
        for (var i = gaps.Length - 1; i >= 0; i--)
        {
            if (stream > gaps[i].After + gaps[i].Offset)
                return stream - gaps[i].Offset;
            if (stream > gaps[i].After + (i == 0 ? 0 : gaps[i - 1].Offset))
                return null;
        }

        return stream;
    }

    /// <summary>Kestrel's numbers of the client's streams above <c>After</c> are higher by <c>Offset</c>.</summary>
    private readonly record struct Gap(int After, int Offset);
}
