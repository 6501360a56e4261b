using KvStore.Primitives;

namespace KvStore.Client;

/// <summary>
/// The usual calls with a cancellation token in place of their options. They are extensions, so they work on a mock,
/// and an argument such as `new() { … }` still means the options.
/// </summary>
public static class CancelableCalls
{
    /// <inheritdoc cref="IKvCalls.GetAsync" />
    public static Task<KvEntry?> GetAsync(this IKvCalls kv, KvBytes key, CancellationToken cancellationToken) =>
        kv.GetAsync(key, options: null, cancellationToken);

    /// <inheritdoc cref="IKvCalls.GetRangeAsync" />
    public static Task<RangeResult> GetRangeAsync(
        this IKvCalls kv,
        KeyRange range,
        CancellationToken cancellationToken
    ) => kv.GetRangeAsync(range, options: null, cancellationToken);

    /// <inheritdoc cref="IKvCalls.CountAsync" />
    public static Task<long> CountAsync(this IKvCalls kv, KeyRange range, CancellationToken cancellationToken) =>
        kv.CountAsync(range, options: null, cancellationToken);

    /// <inheritdoc cref="IKvCalls.ReadAllAsync" />
    public static IAsyncEnumerable<KvEntry> ReadAllAsync(
        this IKvCalls kv,
        KeyRange range,
        CancellationToken cancellationToken
    ) => kv.ReadAllAsync(range, options: null, cancellationToken: cancellationToken);

    /// <inheritdoc cref="IKvCalls.ReadAllAsync" />
    public static IAsyncEnumerable<KvEntry> ReadAllAsync(
        this IKvCalls kv,
        KeyRange range,
        ReadOptions? options,
        CancellationToken cancellationToken
    ) => kv.ReadAllAsync(range, options, cancellationToken: cancellationToken);

    /// <inheritdoc cref="IKvCalls.PutAsync(KvBytes, KvBytes, PutOptions?, CancellationToken)" />
    public static Task<PutResult> PutAsync(
        this IKvCalls kv,
        KvBytes key,
        KvBytes value,
        CancellationToken cancellationToken
    ) => kv.PutAsync(key, value, options: null, cancellationToken);

    /// <inheritdoc cref="IKvCalls.DeleteAsync" />
    public static Task<DeleteResult> DeleteAsync(
        this IKvCalls kv,
        KeyRange range,
        CancellationToken cancellationToken
    ) => kv.DeleteAsync(range, withPrevious: false, cancellationToken);

    /// <inheritdoc cref="IKvCalls.CompactAsync(Revision, bool, CancellationToken)" />
    public static Task CompactAsync(this IKvCalls kv, Revision revision, CancellationToken cancellationToken) =>
        kv.CompactAsync(revision, isPhysical: false, cancellationToken);

    /// <inheritdoc cref="IWatchCalls.StartAsync" />
    public static Task<IKeyWatch> StartAsync(
        this IWatchCalls watch,
        KeyRange range,
        CancellationToken cancellationToken
    ) => watch.StartAsync(range, options: null, cancellationToken);

    /// <inheritdoc cref="IWatchCalls.WatchAsync" />
    public static IAsyncEnumerable<WatchBatch> WatchAsync(
        this IWatchCalls watch,
        KeyRange range,
        CancellationToken cancellationToken
    ) => watch.WatchAsync(range, options: null, cancellationToken);
}
