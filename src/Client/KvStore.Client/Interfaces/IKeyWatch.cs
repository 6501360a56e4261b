using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.Client;

/// <summary>A watch that the server has confirmed. Disposing ends it. Implemented by <see cref="KeyWatch"/>.</summary>
public interface IKeyWatch : IAsyncDisposable
{
    /// <summary>
    /// The store's revision when the watch was confirmed. Without <see cref="WatchOptions.From"/>, the watch receives
    /// later revisions.
    /// </summary>
    Revision ConfirmedAt { get; }

    /// <summary>Waits for the next batch. Cancelling ends only the wait; the next read returns the batch.</summary>
    /// <exception cref="CompactedException">
    /// The next revision of the watch was compacted. The watch started too early, or was too slow.
    /// </exception>
    /// <exception cref="GrpcException">
    /// The server ended the watch, for example because a permission was revoked.
    /// </exception>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    ValueTask<WatchBatch> ReadAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Returns all batches until the token is cancelled. The same as calling <see cref="ReadAsync"/> in a loop.
    /// </summary>
    IAsyncEnumerable<WatchBatch> ReadAllAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Requests a progress notification. The server first sends all earlier changes, then a batch without events.
    /// Requests that follow each other quickly may get one answer together.
    /// </summary>
    Task RequestProgressAsync(CancellationToken cancellationToken = default);
}
