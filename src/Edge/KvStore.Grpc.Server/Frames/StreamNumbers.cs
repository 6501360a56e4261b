namespace KvStore.Grpc.Server;

/// <summary>
/// Translates between the client's and Kestrel's numbers of streams. They are the same until <see cref="LateFrames"/>
/// inserts a stream. That takes the number which the client will use next, so Kestrel's numbers of all later streams
/// are higher. One thread inserts; any thread translates.
/// </summary>
/// <remarks>
/// The last stream in a GOAWAY frame is not translated. It is then too high, which is safe: the client does not take a
/// call for unprocessed that was processed.
/// </remarks>
internal sealed class StreamNumbers
{
    /// <summary>Bounds the memory of a connection to 32 KiB. No gRPC client sends trailers at all.</summary>
    private const int GapsMax = 4096;

    /// <summary>Clients use only odd numbers.</summary>
    private const int Step = 2;

    // In ascending order. Replaced as a whole, so that readers need no lock.
    private volatile Gap[] _gaps = [];

    public bool AreSame => _gaps.Length == 0;

    /// <summary>Takes a number of Kestrel's after the client's last stream. False if there were too many.</summary>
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

    /// <summary>Null for an inserted stream.</summary>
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
