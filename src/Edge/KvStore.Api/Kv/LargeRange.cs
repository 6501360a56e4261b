using KvStore.Grpc.Server;
using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The response to a Range that is too large to be built in memory. The index knows its length, so it is read in chunks while it is
/// sent, and the client gets one message as usual. No view is held meanwhile; if the revision is compacted, the call fails.
/// </summary>
internal sealed class LargeRange : PiecewiseAnswer
{
    private const int ChunkBytes = 128 << 10;

    private readonly RangeStream _stream;
    private readonly Func<RangeStream, ByteWriter, ValueTask<EtcdError?>> _readChunk;
    private readonly ByteWriter _chunk = new();
    private long _sent;

    private LargeRange(RangeStream stream, Func<RangeStream, ByteWriter, ValueTask<EtcdError?>> readChunk) => (_stream, _readChunk) = (stream, readChunk);

    public Revision Revision => _stream.HeaderRevision;

    /// <summary>The size of the largest chunk, and of its copy on the way to the client.</summary>
    public long HeldBytes { get; private init; }

    /// <summary>Null if the range is sorted or filtered, or has more than <paramref name="bytesMax"/>, or cannot be read any more.</summary>
    public static LargeRange? Of(
        ReadOnlySpan<byte> request, MvccView view, int bytesMax, Func<RangeStream, ByteWriter, ValueTask<EtcdError?>> readChunk)
    {
        if (!RangeFields.TryRead(request, out var range) || !RangeStream.CanMeasure(range))
            return null;
        var stream = new RangeStream(range, ChunkBytes / 2);
        return stream.Measure(view, out var bytes, out var pairBytesMax) is null && bytes <= bytesMax
            ? new LargeRange(stream, readChunk) { RestBytes = bytes, HeldBytes = ChunkBytes + pairBytesMax + TurnBytesMax }
            : null;
    }

    protected override async ValueTask<ReadOnlyMemory<byte>> NextAsync()
    {
        _chunk.Clear();
        if (!_stream.IsFinished)
            (await _readChunk(_stream, _chunk).ConfigureAwait(false)).ThrowIfRefused();
        _sent += _chunk.WrittenCount;
        Check.That(_stream.IsFinished ? _sent == RestBytes : _sent < RestBytes, "the chunks of a range have the announced length");
        return _chunk.WrittenMemory;
    }

    protected override void OnSent() => _chunk.Release();
}
