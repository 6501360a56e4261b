using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// The body of one <c>RangeResponse</c> in key order, written in pieces. Its length is known before the first value is
/// read, so it can be sent while it is read. Between two pieces, only a key and a revision are needed. One caller at a
/// time.
/// </summary>
public sealed class RangePieces
{
    /// <summary>The maximum size of the <c>more</c> and <c>count</c> fields, which follow the pairs.</summary>
    private const int EndBytesMax = 16;

    /// <summary>A shorter list, such as a page of Kubernetes, seldom has several pairs in one block.</summary>
    private const int ScatteredPairsMin = 1024;

    /// <summary>Larger pairs have a block of the store to themselves.</summary>
    private const int ScatteredPairBytesMax = 6 << 10;

    /// <summary>Pairs that are stored in runs of this length share blocks even in small pieces.</summary>
    private const int OrderedRunPairsMin = 32;

    private readonly ReadOnlyMemory<byte> _request;
    private readonly ByteWriter _end = new(2 * EndBytesMax);
    private byte[] _next;
    private long _pairsLeft;
    private PairBatch _batch;

    private RangePieces(MvccReader reader, ReadOnlyMemory<byte> request, in RangeFields range)
    {
        _request = request;
        _next = range.Key.ToArray();
        HeaderRevision = reader.Current;
        Revision = range.Revision > Revision.Zero ? range.Revision : reader.Current;
        var length = RangeLength.Of(reader, range);
        RangeEvaluator.WriteMore(_end, length.HasMore);
        RangeEvaluator.WriteCount(_end, reader.Count(range.Key, range.End, Revision));
        _pairsLeft = length.Pairs;
        BytesLeft = length.Bytes + _end.WrittenCount;
        PairBytesMax = length.PairBytesMax;
        IsScattered =
            !range.KeysOnly
            && length.Pairs >= ScatteredPairsMin
            && length.Bytes / length.Pairs <= ScatteredPairBytesMax
            && length.StepsBack > length.Pairs / OrderedRunPairsMin;
    }

    /// <summary>The store's revision when the range was measured.</summary>
    public Revision HeaderRevision { get; }

    /// <summary>The revision at which the range is read.</summary>
    public Revision Revision { get; }

    /// <summary>The length of all pieces that have not begun yet.</summary>
    public long BytesLeft { get; private set; }

    public int PairBytesMax { get; }

    /// <summary>
    /// True if many small pairs lie in the store in another order than their keys. Each piece then reads most blocks
    /// of the range again, so larger pieces are cheaper.
    /// </summary>
    public bool IsScattered { get; }

    /// <summary>False while the piece that has begun lacks values, and must not be sent.</summary>
    public bool IsPieceComplete => _batch.IsComplete;

    public bool IsFinished => BytesLeft == 0 && IsPieceComplete;

    /// <summary>True if the request can be answered in pieces: it needs no sorting and is not count_only.</summary>
    public static bool CanAnswer(ReadOnlySpan<byte> request) =>
        RangeFields.TryRead(request, out var range) && !range.CountOnly && !RangeEvaluator.IsSorted(range);

    /// <summary>
    /// Measures a request for which <see cref="CanAnswer"/> is true. The request's bytes must not change until the last
    /// piece.
    /// </summary>
    public static EtcdError? Measure(MvccReader reader, ReadOnlyMemory<byte> request, out RangePieces? pieces)
    {
        var range = Fields(request);
        var error = RangeEvaluator.CheckRevision(reader, range.Revision);
        pieces = error is null ? new RangePieces(reader, request, range) : null;
        return error;
    }

    /// <summary>
    /// Does a limited amount of work. If the last piece is complete, this begins the next: it appends whole pairs that
    /// fit into <paramref name="bytesMax"/>, and at least one. Otherwise it ignores its arguments, and reads more of
    /// the piece's values, from the reader and into the buffer with which the piece began.
    /// </summary>
    /// <remarks>
    /// Each piece may use another reader that can read <see cref="Revision"/>. If the pairs differ from those measured,
    /// the store was repaired meanwhile: the result is an error, and the piece must not be sent.
    /// </remarks>
    public EtcdError? Step(MvccReader reader, ByteWriter body, int bytesMax)
    {
        if (!IsPieceComplete)
        {
            _batch.ReadSome();
            return null;
        }

        var start = body.WrittenCount;
        body.Reserve(Math.Min(BytesLeft + EndBytesMax, Math.Max(bytesMax, PairBytesMax + EndBytesMax)));
        if (!TryWritePairs(reader, body, start + bytesMax - EndBytesMax))
            return EtcdErrors.Corrupt;
        _batch.ReadSome();
        if (_pairsLeft == 0)
            body.Write(_end.WrittenSpan);
        BytesLeft -= body.WrittenCount - start;
        return (_pairsLeft == 0 ? BytesLeft == 0 : BytesLeft > 0) ? null : EtcdErrors.Corrupt;
    }

    private bool TryWritePairs(MvccReader reader, ByteWriter body, int endMax)
    {
        var range = Fields(_request);
        var start = body.WrittenCount;
        var cursor = reader.Seek(_next, range.End, Revision);
        _batch = new PairBatch(reader, body);
        while (_pairsLeft > 0)
        {
            if (!cursor.MoveNext())
                return false;
            var version = cursor.Version;
            if (!RangeEvaluator.Passes(range, version))
                continue;
            var fits = RangeLength.OfPair(range, cursor.Key, version) <= endMax - body.WrittenCount;
            if (_batch.IsFull || (body.WrittenCount > start && !fits))
            {
                _next = cursor.Key.ToArray();
                break;
            }

            RangeEvaluator.WritePair(ref _batch, range, cursor.Key, version, body);
            _pairsLeft--;
        }

        return true;
    }

    private static RangeFields Fields(ReadOnlyMemory<byte> request)
    {
        var read = RangeFields.TryRead(request.Span, out var range);
        Check.That(read, "a checked range can be read");
        return range;
    }
}
