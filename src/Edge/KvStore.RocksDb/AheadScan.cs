using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// A scan whose own thread finds and decompresses pairs some chunks ahead of the reader. An error is thrown when the
/// reader reaches its position, or up to one chunk earlier.
/// </summary>
internal sealed class AheadScan : IStoreScan
{
    /// <summary>
    /// The number of chunks: one that is read, one that is filled, and two between them, so that neither side often
    /// waits for the other.
    /// </summary>
    private const int ChunksMax = 4;

    private readonly IStoreScan _scan;
    private readonly BlockingCollection<ScanChunk> _filled = new(ChunksMax);
    private readonly BlockingCollection<ScanChunk> _free = new(ChunksMax);
    private readonly Thread _thread;
    private ScanChunk _current = new();
    private ExceptionDispatchInfo? _failure;
    private bool _isOver;

    public AheadScan(IStoreScan scan)
    {
        _scan = scan;
        for (var i = 1; i < ChunksMax; i++)
            _free.Add(new ScanChunk());
        _thread = new Thread(ReadAhead) { Name = "read ahead", IsBackground = true };
        _thread.Start();
    }

    public ReadOnlySpan<byte> Key => _current.Key;

    public ReadOnlySpan<byte> Value => _current.Value;

    public bool MoveNext()
    {
        while (!_current.MoveNext())
        {
            if (_isOver || !_filled.TryTake(out var next, Timeout.Infinite))
            {
                _isOver = true;
                _failure?.Throw();
                return false;
            }

            _current.Clear();
            _free.Add(_current);
            _current = next;
        }

        return true;
    }

    public void Dispose()
    {
        // The read-ahead thread ends once it has filled the remaining free chunks.
        _free.CompleteAdding();
        _thread.Join();
        _scan.Dispose();
        _filled.Dispose();
        _free.Dispose();
    }

    private void ReadAhead()
    {
        try
        {
            var more = true;
            while (more && _free.TryTake(out var chunk, Timeout.Infinite))
            {
                while (more && !chunk.IsFull)
                {
                    more = _scan.MoveNext();
                    if (more)
                        chunk.Add(_scan.Key, _scan.Value);
                }
                _filled.Add(chunk);
            }
        }
        catch (StorageException failure)
        {
            _failure = ExceptionDispatchInfo.Capture(failure);
        }
        finally
        {
            // Comes after the failure is stored, so that the reader sees the failure when there are no more chunks.
            _filled.CompleteAdding();
        }
    }
}
