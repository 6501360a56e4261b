using KvStore.Protocol.Etcd;

namespace KvStore.Protocol;

/// <summary>
/// The response that ends a watch after the store came back with a lower revision. It looks like a compaction, because
/// that makes every etcd client read its keys again. Only the .NET client and the gRPC proxy create it.
/// </summary>
public static class ReplacedStore
{
    /// <summary>
    /// Released clients recognize the response by these words, and released proxies send nothing else, so do not change
    /// them.
    /// </summary>
    private const string Heading = "kvstore: the store was restored or emptied: ";

    /// <summary>
    /// Builds the response that cancels a watch because the store's revision went back. <paramref name="current"/> is
    /// from a linearizable read; <paramref name="seen"/> is the store's earlier, higher revision.
    /// </summary>
    public static WatchResponse Cancellation(ResponseHeader current, long seen) =>
        new()
        {
            Header = current,
            Canceled = true,
            IsStoreReplaced = true,
            CompactRevision = current.Revision,
            CancelReason = FormattableString.Invariant(
                $"{Heading}its revision went back from {seen} to {current.Revision}"
            ),
        };

    public static bool IsCancellation(WatchResponse answer) =>
        answer.IsStoreReplaced || answer.CancelReason.StartsWith(Heading, StringComparison.Ordinal);
}
