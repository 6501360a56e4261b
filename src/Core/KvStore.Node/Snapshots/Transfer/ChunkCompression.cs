using KvStore.Primitives;
using ZstdSharp;

namespace KvStore.Node;

/// <summary>
/// Compresses the chunks of one snapshot, or the reverse. Each chunk is a Zstandard frame of its own. A result is valid
/// until the next call. One thread.
/// </summary>
internal sealed class ChunkCompression : IDisposable
{
    /// <summary>
    /// A few bytes can stand for any length, so the receiver needs a limit. No chunk of this release is larger.
    /// </summary>
    public const int PlainBytesMax = 1 << 20;

    /// <summary>The fastest of the usual levels: the leader compresses while it serves.</summary>
    private const int Level = 1;

    private readonly ByteWriter _result = new(0);
    private Compressor? _compressor;
    private Decompressor? _decompressor;

    /// <summary>False if the records do not get shorter, as encrypted values.</summary>
    public bool TryCompress(ReadOnlySpan<byte> plain, out ReadOnlySpan<byte> compressed)
    {
        Check.That(plain.Length <= PlainBytesMax, "the receiver accepts the length of a compressed chunk");
        var room = _result.GetSpan(Compressor.GetCompressBound(plain.Length));
        _compressor ??= new Compressor(Level);
        compressed = room[.._compressor.Wrap(plain, room)];
        return compressed.Length < plain.Length;
    }

    /// <summary>The records of a chunk, compressed or not. False if they are damaged.</summary>
    public bool TryRead(SnapshotPart.Chunk chunk, out ReadOnlySpan<byte> records)
    {
        records = chunk.Records.Span;
        if (chunk.PlainBytes == 0)
            return true;
        var plain = _result.GetSpan(chunk.PlainBytes)[..chunk.PlainBytes];
        records = plain;
        try
        {
            _decompressor ??= new Decompressor();
            return _decompressor.Unwrap(chunk.Records.Span, plain) == plain.Length;
        }
        catch (ZstdException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _compressor?.Dispose();
        _decompressor?.Dispose();
    }
}
