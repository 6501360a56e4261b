using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Reads changes from a queue's files while another thread appends to them and removes them. One thread.
/// </summary>
internal sealed class QueueReader(QueueDirectory directory) : IDisposable
{
    /// <summary>The size of the read buffer, so that one read fetches hundreds of small changes.</summary>
    private const int WindowBytes = 32 << 10;

    /// <summary>
    /// After this many failed reads (some seconds), a file counts as damaged. Otherwise it would stop the archive for
    /// good.
    /// </summary>
    private const int FailuresMax = 100;

    private readonly byte[] _window = new byte[WindowBytes];
    private (LogIndex First, IFile File)? _open;
    private long _windowStart;
    private int _windowLength;
    private (LogIndex First, int Count) _failures;

    /// <summary>
    /// The header of the change at an offset. Null at the end of the file, and if the file is gone or damaged there.
    /// </summary>
    public QueuedChange? HeadAt(in QueueFile file, long offset)
    {
        Span<byte> head = stackalloc byte[QueuedChange.HeadBytes];
        return
            TryRead(file, offset, head)
            && QueuedChange.Read(head) is { IsIntact: true } change
            && offset + change.Bytes <= file.Length
            ? change
            : null;
    }

    /// <summary>False if the file has gone or is damaged there.</summary>
    public bool TryReadResults(in QueueFile file, long offset, in QueuedChange change, Span<byte> results) =>
        TryRead(file, offset + QueuedChange.HeadBytes, results) && Crc32C.Of(results) == change.ResultSum;

    /// <summary>
    /// Closes the open file if it precedes <paramref name="first"/>, because a deleted file keeps its disk space while
    /// it is open.
    /// </summary>
    public void CloseBefore(LogIndex first)
    {
        if (_open?.First < first)
            Dispose();
    }

    public void Dispose()
    {
        _open?.File.Dispose();
        _open = null;
        _windowLength = 0;
    }

    private bool TryRead(in QueueFile file, long offset, Span<byte> bytes)
    {
        if (offset + bytes.Length > file.Length)
            return false;
        try
        {
            if (_open?.First != file.First)
            {
                Dispose();
                _open = (file.First, directory.Files.OpenForReading(directory.PathOf(file.First)));
            }

            if (bytes.Length > WindowBytes)
                return _open.Value.File.ReadAt(offset, bytes) == bytes.Length;
            if (offset < _windowStart || offset + bytes.Length > _windowStart + _windowLength)
            {
                _windowLength = 0;
                var window = _window.AsSpan(0, (int)Math.Min(WindowBytes, file.Length - offset));
                _windowLength = _open.Value.File.ReadAt(offset, window);
                _windowStart = offset;
            }

            return offset + bytes.Length <= _windowStart + _windowLength
                && _window.AsSpan((int)(offset - _windowStart), bytes.Length).TryCopyTo(bytes);
        }
        catch (StorageException)
        {
            Dispose();
            _failures = (file.First, _failures.First == file.First ? _failures.Count + 1 : 1);
            if (_failures.Count < FailuresMax && directory.Files.Exists(directory.PathOf(file.First)))
                throw;
            return false;
        }
    }
}
