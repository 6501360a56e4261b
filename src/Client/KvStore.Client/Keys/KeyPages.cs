using System.Runtime.CompilerServices;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// Reads a range of any size in pages of bounded memory. etcd's API limits a page only by its number of keys, so that
/// number follows the size of the page before, and a page that turns out too large is dropped and asked for again.
/// So is a page that meets damage on every member, because each member may be able to read another part of it.
/// </summary>
internal sealed class KeyPages(KvCalls calls, PageSizes sizes, TimeProvider time)
{
    /// <summary>A page has at most this many times more, or fewer, keys than the page before.</summary>
    private const int Factor = 8;

    /// <summary>
    /// A page may grow to this many keys however slow it is, because etcd spends most of the time on counting.
    /// </summary>
    private const int SlowPageKeys = 4096;

    /// <summary>A page grows only as far as it can be read in this time, well within the default timeout.</summary>
    private static readonly TimeSpan _wantedTime = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Changes the request for each page. Its limit counts for all pages together. With `pinsRevision`, a request
    /// without a revision gets that of the first page.
    /// </summary>
    public async IAsyncEnumerable<RangeResponse> ReadAsync(
        RangeRequest request,
        bool pinsRevision,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var bytesMax = Math.Min(calls.ReceiveBytesMax, sizes.BytesMax);
        var wantedBytes = Math.Min(sizes.WantedBytes, bytesMax / 2);
        var left = request.Limit > 0 ? request.Limit : long.MaxValue;
        var isPinned = false;
        request.Limit = Math.Min(sizes.FirstKeys, left);
        while (true)
        {
            var started = time.GetTimestamp();
            RangeResponse page;
            try
            {
                // A single value may be larger than any page, if the cluster's limit was raised.
                int? answerBytesMax = request.Limit == 1 ? null : bytesMax;
                page = await calls.PageAsync(request, answerBytesMax, cancellationToken).ConfigureAwait(false);
            }
            catch (GrpcException refused) when (request.Limit > 1 && MayFewerKeysHelp(refused))
            {
                request.Limit = Math.Max(1, request.Limit / Factor);
                continue;
            }
            catch (GrpcException refused) when (isPinned && IsMemberBehind(request, refused))
            {
                request.Serializable = false;
                continue;
            }

            var took = time.GetElapsedTime(started);
            if (pinsRevision && request.Revision <= 0)
                request.Revision = page.Header.Revision;
            isPinned = pinsRevision;
            yield return page;
            left -= page.Kvs.Count;
            if (!page.More || page.Kvs.Count == 0 || left <= 0)
                yield break;
            request.Key = KeyRanges.Behind(page.Kvs[^1].Key);
            var fitting = wantedBytes * page.Kvs.Count / page.CalculateSize();
            var keysMax = Math.Min(Math.Min(NextKeysMax(request.Limit, took), sizes.KeysMax), left);
            request.Limit = Math.Clamp(fitting, 1, keysMax);
        }
    }

    /// <summary>
    /// Whether a serializable read went to a member that lacks the revision which another member has answered with.
    /// A linearizable read makes that member catch up.
    /// </summary>
    public static bool IsMemberBehind(RangeRequest request, GrpcException refused) =>
        request.Serializable && refused.Status.Message == EtcdErrors.FutureRevision.Text;

    /// <summary>
    /// Clients, proxies and servers have different texts for a response that is too large, so only its code counts. An
    /// error that stays is thrown when the page is down to one key.
    /// </summary>
    private static bool MayFewerKeysHelp(GrpcException refused) =>
        refused.IsOfDamage() || (refused.Code == StatusCode.ResourceExhausted && !refused.IsBusy());

    /// <summary>The most keys that may follow a page of `keys` keys, whose call lasted `took`.</summary>
    private static long NextKeysMax(long keys, TimeSpan took)
    {
        var keysInTime = (long)(keys * Math.Clamp(_wantedTime / took, 1, Factor));
        return Math.Min(Math.Max(keysInTime, SlowPageKeys), keys * Factor);
    }
}

/// <summary>
/// The sizes of pages. etcd counts the whole rest of the range for each page, so small pages make a large range slow.
/// </summary>
internal sealed record PageSizes(long FirstKeys, long KeysMax, long WantedBytes, int BytesMax)
{
    /// <summary>For commands that have little memory, or need most of it for other things.</summary>
    public static PageSizes Small { get; } = new(FirstKeys: 64, KeysMax: 4096, WantedBytes: 2 << 20, BytesMax: 8 << 20);

    /// <summary>
    /// Most ranges fit into the first page, so they take one call, which no compaction can interrupt.
    /// </summary>
    public static PageSizes Large { get; } =
        new(FirstKeys: 10_000, KeysMax: 100_000, WantedBytes: 8 << 20, BytesMax: 16 << 20);

    /// <summary>Pages of this many keys, or of fewer if their values are large.</summary>
    public static PageSizes Of(long keys) => Large with { FirstKeys = keys, KeysMax = keys };
}
