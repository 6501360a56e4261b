using System.Runtime.CompilerServices;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>Watches keys. Thread-safe, but each watch allows only one reader.</summary>
public sealed class WatchCalls : IWatchCalls
{
    private readonly CallSender _sender;
    private readonly KeyPrefix _prefix;

    internal WatchCalls(CallSender sender, KeyPrefix prefix)
    {
        _sender = sender;
        _prefix = prefix;
    }

    /// <inheritdoc cref="IWatchCalls.StartAsync" />
    public Task<KeyWatch> StartAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new WatchOptions();
        var request = new WatchCreateRequest
        {
            Key = range.Key,
            RangeEnd = range.End,
            StartRevision = options.From.Value,
            PrevKv = options.WithPrevious,
            ProgressNotify = options.WithProgress,
            // The server may split a large revision into several messages, which the watcher joins. Otherwise, one message could exceed the limits of proxies.
            Fragment = true,
        };
        if (options.IgnoresPuts)
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        if (options.IgnoresDeletes)
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        return KeyWatch.StartAsync(Open(request, options.RequiresLeader), cancellationToken);
    }

    /// <inheritdoc />
    public async IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var watch = await StartAsync(range, options, cancellationToken).ConfigureAwait(false);
        await using (watch.ConfigureAwait(false))
        {
            while (true)
                yield return await watch.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Creates a watch from a message of etcd's API. The watch starts with the first read.</summary>
    /// <param name="request">What to watch.</param>
    /// <param name="requiresLeader">True: continue at another member if this one has no leader.</param>
    public Watcher Open(WatchCreateRequest request, bool requiresLeader = false) => new(_sender, _prefix, request, requiresLeader);

    async Task<IKeyWatch> IWatchCalls.StartAsync(KeyRange range, WatchOptions? options, CancellationToken cancellationToken) =>
        await StartAsync(range, options, cancellationToken).ConfigureAwait(false);
}
