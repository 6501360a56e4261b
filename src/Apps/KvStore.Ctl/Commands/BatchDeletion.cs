using System.Runtime.CompilerServices;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Deletes a range of any size in key order, with one revision for each batch of keys. A key that a client creates
/// meanwhile stays if the deletion has passed its place.
/// </summary>
internal sealed class BatchDeletion(KvClient client, ByteString key, ByteString rangeEnd, long batchKeys)
{
    /// <summary>A batch of this size delays other writes by about 30 ms.</summary>
    public const long UsualBatchKeys = 10_000;

    private long _deleted;
    private long _expected;

    /// <summary>The number of keys whose deletion was confirmed so far. Any thread may read it.</summary>
    public long Deleted => Interlocked.Read(ref _deleted);

    /// <summary>The number of keys in all, deleted or not yet. Any thread may read it.</summary>
    public long Expected => Interlocked.Read(ref _expected);

    public static bool IsTooLarge(GrpcException refused) =>
        refused.Status.Message == KvStoreErrors.DeletionBeyondMemory.Text;

    /// <summary>Yields the header of each batch. There is at least one batch.</summary>
    public async IAsyncEnumerable<ResponseHeader> RunAsync(
        [EnumeratorCancellation] CancellationToken stopping = default
    )
    {
        var batch = new RangeRequest
        {
            Key = key,
            RangeEnd = rangeEnd,
            KeysOnly = true,
            Limit = batchKeys,
        };
        var pages = new KeyPages(client.Kv, PageSizes.Of(batchKeys), client.Options.Time);
        while (true)
        {
            var found = await pages.ReadAsync(batch, pinsRevision: false, stopping).FirstAsync(stopping);
            Interlocked.Exchange(ref _expected, Deleted + found.Count);
            var isLast = !found.More || found.Kvs.Count == 0;
            var request = new DeleteRangeRequest
            {
                Key = batch.Key,
                RangeEnd = isLast ? rangeEnd : KeyRanges.Behind(found.Kvs[^1].Key),
            };
            DeleteRangeResponse answer;
            try
            {
                answer = await client.Kv.DeleteRangeAsync(request, stopping);
            }
            catch (GrpcException refused) when (IsTooLarge(refused) && found.Kvs.Count > 1)
            {
                batch.Limit = found.Kvs.Count / 2;
                continue;
            }

            Interlocked.Add(ref _deleted, answer.Deleted);
            yield return answer.Header;
            if (isLast)
                yield break;
            batch.Key = request.RangeEnd;
        }
    }
}
