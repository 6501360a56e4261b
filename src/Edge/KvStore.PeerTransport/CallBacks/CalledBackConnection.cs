namespace KvStore.PeerTransport;

/// <summary>
/// A connection that a peer has opened at our request. Its Kestrel request lasts until this object is disposed.
/// </summary>
internal sealed class CalledBackConnection(Stream stream, Action abort) : IDisposable
{
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Stream Stream => stream;

    public Task Released => _released.Task;

    /// <summary>Closes the connection, which ends a read or write that waits.</summary>
    public void Abort() => abort();

    /// <summary>Closes the connection. No read or write may be pending.</summary>
    public void Dispose()
    {
        if (Released.IsCompleted)
            return;
        abort();
        _released.SetResult();
    }
}
