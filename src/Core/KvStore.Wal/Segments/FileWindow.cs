using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Wal;

/// <summary>
/// Reads a file from front to back through one buffer. The buffer grows to the requested size, which the caller has
/// checked against the file's length.
/// </summary>
internal sealed class FileWindow
{
    public const int ChunkBytes = 1 << 20;

    /// <summary>The unit in which the system reads a file, and in which such a read fails.</summary>
    public const int PageBytes = 4096;

    private readonly IFile _file;
    private byte[] _buffer;
    private long _start;
    private int _count;

    /// <summary>False after a failed read. A bad sector then fails only the reads that need it.</summary>
    private bool _readsAhead = true;

    public FileWindow(IFile file, int bytes = ChunkBytes)
    {
        _file = file;
        Length = file.Length;
        _buffer = new byte[(int)Math.Min(bytes, Length)];
    }

    public long Length { get; }

    /// <summary>The file's bytes at an offset. Valid until the next call.</summary>
    public ReadOnlySpan<byte> At(long offset, int count)
    {
        Check.That(offset >= 0 && count >= 0 && offset + count <= Length, "a window stays inside its file");
        if (offset < _start || offset + count > _start + _count)
            Load(offset, count);
        return _buffer.AsSpan((int)(offset - _start), count);
    }

    /// <summary>The offset of the first page that begins after this offset.</summary>
    public static long NextPage(long offset) => ((offset / PageBytes) + 1) * PageBytes;

    private void Load(long offset, int count)
    {
        try
        {
            Fill(offset, count);
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.Io && _readsAhead)
        {
            _readsAhead = false;
            Fill(offset, count);
        }
    }

    private void Fill(long offset, int count)
    {
        if (count > _buffer.Length)
            _buffer = LargeArrays.Allocate(count);
        _start = offset;
        _count = 0;
        var wanted = (int)Math.Min(_buffer.Length, Length - offset);
        if (!_readsAhead)
            wanted = (int)Math.Min(wanted, NextPage(offset + count - 1) - offset);
        while (_count < wanted)
        {
            var read = _file.ReadAt(offset + _count, _buffer.AsSpan(_count, wanted - _count));
            if (read <= 0)
                throw new StorageException(
                    StorageFailure.Io,
                    $"the file was truncated while it was being read, at offset {offset + _count}"
                );
            _count += read;
        }
    }
}
