namespace KvStore.Client;

/// <summary>Watches keys. Implemented by <see cref="WatchCalls"/>.</summary>
public interface IWatchCalls
{
    /// <summary>
    /// Starts a watch and waits until the server has confirmed it, so that no later change is missed. If a connection
    /// or a member fails, the watch continues after the last revision that it received.
    /// </summary>
    /// <param name="range">The keys. A string means one key.</param>
    /// <param name="options">The first revision, and which changes to receive.</param>
    /// <param name="cancellationToken">Cancels the start, but not a watch that has started.</param>
    /// <exception cref="Grpc.GrpcException">
    /// The server refused the watch, for example because of missing permissions.
    /// </exception>
    Task<IKeyWatch> StartAsync(
        KeyRange range,
        WatchOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Returns changes of keys until the token is cancelled. The watch starts with the first read, so changes before it
    /// may be missed. To avoid that, set the first revision, or use <see cref="StartAsync"/>.
    /// </summary>
    /// <exception cref="CompactedException">
    /// The next revision of the watch was compacted. The watch started too early, or was too slow.
    /// </exception>
    /// <exception cref="Grpc.GrpcException">The server ended the watch.</exception>
    IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range,
        WatchOptions? options = null,
        CancellationToken cancellationToken = default
    );
}
