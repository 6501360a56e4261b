using System.Net;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>
/// Finds when a key was deleted. Only a watch from the oldest revision tells that, and the member reads its whole
/// history for it.
/// </summary>
internal static class DeletionSearch
{
    /// <summary>The time limit of a search: about as long as a user will wait.</summary>
    private static readonly TimeSpan _searchTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How often to request progress: etcd ignores the request while the watcher is behind, and lets watchers catch up
    /// every 100 ms.
    /// </summary>
    private static readonly TimeSpan _progressInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The revisions of the key's last `count` deletions up to revision `until`, oldest first.</summary>
    public static async Task<IReadOnlyCollection<long>> FindAsync(
        KvClient client,
        ByteString key,
        long until,
        int count,
        CancellationToken cancellation
    )
    {
        using var timeout = new CancellationTokenSource(_searchTimeout, client.Options.Time);
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        var from = new Revision(1);
        while (true)
        {
            try
            {
                var options = new WatchOptions
                {
                    From = from,
                    IgnoresPuts = true,
                    RequiresLeader = false,
                };
                await using var watch = await client.Watch.StartAsync(KeyRange.One(key), options, limited.Token);
                return await CollectAsync(watch, until, count, client.Options.Time, limited.Token);
            }
            catch (CompactedException compacted)
            {
                from = compacted.CompactRevision;
            }
            catch (OperationCanceledException) when (timeout.IsCancellationRequested)
            {
                throw new ConsoleException(
                    HttpStatusCode.GatewayTimeout,
                    $"the member did not finish the search within {_searchTimeout.TotalSeconds} seconds"
                );
            }
        }
    }

    private static async Task<Queue<long>> CollectAsync(
        KeyWatch watch,
        long until,
        int count,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var found = new Queue<long>();
        while (true)
        {
            if (await watch.ReadWithinAsync(_progressInterval, time, cancellation) is not { } batch)
            {
                await watch.RequestProgressAsync(cancellation);
                continue;
            }

            foreach (var change in batch.Events.Where(change => change.Entry.ModRevision.Value <= until))
            {
                if (found.Count == count)
                    found.Dequeue();
                found.Enqueue(change.Entry.ModRevision.Value);
            }

            if (batch.Revision.Value >= until)
                return found;
        }
    }
}
