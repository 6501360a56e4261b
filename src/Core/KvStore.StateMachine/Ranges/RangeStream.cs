using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>
/// Answers a Range in chunks. All chunks have the revision of the first. Between two chunks, only a key and a revision
/// are kept, not a view. So a slow client blocks nothing, and gets an error if the revision is compacted in the
/// meantime.
/// </summary>
/// <remarks>
/// The chunk sizes follow etcd 3.7. The first chunk has ten keys. The number doubles after a chunk below half of the
/// target size, and halves after a chunk above twice the target. Unlike in etcd, a chunk ends at twice the target, so
/// that large values cannot make it too large. Only the last chunk has the header, more and count; merged, the chunks
/// equal the response of a Range. A sort target without an order applies only if the result fits in the first chunk, as
/// in etcd. A longer result comes in key order, where etcd would lose some keys.
/// </remarks>
public sealed class RangeStream
{
    private const long FirstChunkKeys = 10;

    private readonly byte[] _end;
    private readonly bool _keysOnly;
    private readonly bool _countOnly;
    private readonly int _sortTarget;
    private readonly Revision _asked;
    private readonly int _chunkBytesTarget;

    private byte[] _next;
    private long _left;
    private long _chunkKeys = FirstChunkKeys;
    private long _served;
    private Revision _at;

    /// <param name="range">The request, already checked by <see cref="RequestValidator.CheckStream"/>.</param>
    /// <param name="chunkBytesTarget">The approximate size of a chunk in bytes. etcd uses --max-request-bytes.</param>
    public RangeStream(in RangeFields range, int chunkBytesTarget)
    {
        Check.That(chunkBytesTarget > 0, "chunkBytesTarget is positive");
        _next = range.Key.ToArray();
        _end = range.End.ToArray();
        _left = range.Limit > 0 ? range.Limit : long.MaxValue;
        _keysOnly = range.KeysOnly;
        _countOnly = range.CountOnly;
        _sortTarget = range.SortTarget;
        _asked = range.Revision;
        _chunkBytesTarget = chunkBytesTarget;
    }

    /// <summary>The store's revision when the first chunk was read, for the header in the last chunk.</summary>
    public Revision HeaderRevision { get; private set; }

    public bool IsFinished { get; private set; }

    /// <summary>
    /// Appends the body of the next chunk's <c>RangeResponse</c>. After an error, the stream has ended. Each call may
    /// use another reader, if it is not older than the previous one.
    /// </summary>
    public EtcdError? Next(MvccReader reader, ByteWriter body)
    {
        Check.That(!IsFinished, "a finished stream has no next chunk");
        if (Begin(reader) is { } error)
            return error;
        if (_countOnly)
            WriteLast(reader, body, more: false, remaining: true);
        else if (!TryWriteSorted(reader, body))
            WriteChunk(reader, body);
        return null;
    }

    private EtcdError? Begin(MvccReader reader)
    {
        if (HeaderRevision == Revision.Zero)
        {
            if (_asked > reader.Current)
                return EtcdErrors.FutureRevision;
            HeaderRevision = reader.Current;
            _at = _asked > Revision.Zero ? _asked : HeaderRevision;
        }

        Check.That(reader.Current >= HeaderRevision, "a stream never reads an older view than its first one");
        return _at < reader.Compacted ? EtcdErrors.Compacted : null;
    }

    private bool TryWriteSorted(MvccReader reader, ByteWriter body)
    {
        if (_sortTarget == SortTargets.Key || _served > 0)
            return false;
        var count = reader.Count(_next, _end, At(reader));
        if (Math.Min(count, _left) > FirstChunkKeys)
            return false;
        var start = body.WrittenCount;
        var range = new RangeFields
        {
            Key = _next,
            End = _end,
            Limit = _left,
            KeysOnly = _keysOnly,
            SortTarget = _sortTarget,
        };
        var bytesMax = (int)Math.Min(2L * _chunkBytesTarget, int.MaxValue);
        if (RangeSort.Write(reader, range, At(reader), body, bytesMax) is not null)
        {
            // The sorted result is too large for one chunk.
            body.TruncateTo(start);
            return false;
        }

        RangeEvaluator.WriteCount(body, count);
        IsFinished = true;
        return true;
    }

    private void WriteChunk(MvccReader reader, ByteWriter body)
    {
        var start = body.WrittenCount;
        var range = new RangeFields { KeysOnly = _keysOnly };
        var keys = Math.Min(_chunkKeys, _left);
        var bytesMax = 2L * _chunkBytesTarget;
        var written = 0L;
        var more = false;
        ReadOnlySpan<byte> last = default;
        var batch = new PairBatch(reader, body);
        var cursor = reader.Seek(_next, _end, At(reader));
        while (cursor.MoveNext())
        {
            more = written == keys || body.WrittenCount - start >= bytesMax;
            if (more)
                break;
            var version = cursor.Version;
            RangeEvaluator.WritePair(ref batch, range, cursor.Key, version, body);
            last = cursor.Key;
            written++;
        }

        batch.Finish();
        _served += written;
        _left -= written;
        if (more)
            _next = [.. last, 0];
        if (!more || _left == 0)
        {
            WriteLast(reader, body, more, remaining: more);
            return;
        }

        var bytes = body.WrittenCount - start;
        if (bytes < _chunkBytesTarget / 2)
            _chunkKeys = Math.Min(_chunkKeys * 2, int.MaxValue);
        else if (bytes > bytesMax)
            _chunkKeys = Math.Max(_chunkKeys / 2, 1);
    }

    private void WriteLast(MvccReader reader, ByteWriter body, bool more, bool remaining)
    {
        var count = _served + (remaining ? reader.Count(_next, _end, At(reader)) : 0);
        RangeEvaluator.WriteMore(body, more);
        RangeEvaluator.WriteCount(body, count);
        IsFinished = true;
    }

    private Revision At(MvccReader reader) => _at == reader.Current ? Revision.Zero : _at;
}
