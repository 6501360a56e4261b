using System.Threading;
using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Reads all records of the member's store, in small steps, after a copy could not be read. A copy may share its files
/// with the store, so only this shows whether the member's own data is damaged. If so, the failed read ends the member.
/// </summary>
internal sealed class StoreCheck(NodeOptions options)
{
    private bool _isRequested;

    /// <summary>Where the running check continues. No scan stays open, because the store may be replaced.</summary>
    private byte[]? _nextKey;

    /// <summary>True if a check was requested and has not begun yet. Any thread.</summary>
    public bool IsRequested => Volatile.Read(ref _isRequested);

    public bool IsRunning => _nextKey is not null;

    /// <summary>Requests during a check lead to one more check. Any thread.</summary>
    public void Request() => Volatile.Write(ref _isRequested, true);

    public void Advance(IOrderedStore store)
    {
        if (!IsRunning && Interlocked.Exchange(ref _isRequested, false))
            _nextKey = [];
        if (_nextKey is null)
            return;
        try
        {
            _nextKey = ReadFrom(store, _nextKey);
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.TooManyFiles)
        {
            // A lack of file descriptors says nothing about the data, so the check begins again at the next tick.
            _nextKey = null;
            Request();
        }
    }

    /// <summary>Reads as much as one step of a hash. Returns the next key, or null at the end of the store.</summary>
    private byte[]? ReadFrom(IOrderedStore store, byte[] key)
    {
        using var scan = store.Scan(key, []);
        var bytes = 0L;
        for (var records = 0; scan.MoveNext(); records++)
        {
            if (records >= options.HashRevisionsMax || bytes >= options.HashBytesMax)
                return scan.Key.ToArray();
            bytes += scan.Value.Length;
        }

        return null;
    }
}
