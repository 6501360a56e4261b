using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>Reads and writes keys. Implemented by <see cref="KvCalls"/>.</summary>
public interface IKvCalls
{
    /// <summary>Reads a key. Null if it does not exist.</summary>
    /// <exception cref="Grpc.GrpcException">The read was refused, or no member answered in time.</exception>
    Task<KvEntry?> GetAsync(KvBytes key, ReadOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads a range of keys in one answer. For ranges of unknown size, use <see cref="ReadAllAsync"/>.
    /// </summary>
    /// <exception cref="Grpc.GrpcException">The read was refused, or no member answered in time.</exception>
    Task<RangeResult> GetRangeAsync(
        KeyRange range,
        RangeOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>Counts the keys in a range.</summary>
    /// <exception cref="Grpc.GrpcException">The read was refused, or no member answered in time.</exception>
    Task<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads a range of keys page by page, in the order of their bytes. All pages show the same revision: that of the
    /// first page, or the one in the options.
    /// </summary>
    /// <param name="range">The keys.</param>
    /// <param name="options">How to read the keys.</param>
    /// <param name="pageEntries">The most entries in a page. A page has fewer if it would exceed 16 MiB.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <exception cref="Grpc.GrpcException">
    /// The read was refused, for example because its revision was compacted in the meantime.
    /// </exception>
    IAsyncEnumerable<KvEntry> ReadAllAsync(
        KeyRange range,
        ReadOptions? options = null,
        int pageEntries = KvCalls.PageEntriesDefault,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Sets a key. This is never applied twice. If it fails after it was sent, the key may or may not be set; see
    /// <see cref="KvClientOptions.WriteOncePrefix"/>.
    /// </summary>
    /// <exception cref="Grpc.GrpcException">
    /// The call was refused. With the code unavailable or deadline exceeded, its outcome is unknown.
    /// </exception>
    Task<PutResult> PutAsync(
        KvBytes key,
        KvBytes value,
        PutOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Deletes keys. Like <see cref="PutAsync(KvBytes, KvBytes, PutOptions?, CancellationToken)"/>, this is never
    /// applied twice.
    /// </summary>
    /// <param name="range">The keys. A string means one key.</param>
    /// <param name="withPrevious">True: return the deleted entries.</param>
    /// <param name="cancellationToken">Ends the wait. The keys may or may not be deleted then.</param>
    /// <exception cref="Grpc.GrpcException">The call was refused, or its outcome is unknown.</exception>
    Task<DeleteResult> DeleteAsync(
        KeyRange range,
        bool withPrevious = false,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Sends a transaction. Mock this method to intercept <see cref="KvStore.Client.Transaction.CommitAsync"/>.
    /// </summary>
    /// <exception cref="Grpc.GrpcException">The transaction was refused, or its outcome is unknown.</exception>
    Task<TransactionOutcome> CommitAsync(Transaction transaction, CancellationToken cancellationToken = default);

    /// <summary>
    /// Deletes the history before a revision. Later reads and watches of older revisions are refused.
    /// </summary>
    /// <param name="revision">The oldest revision that can be read afterwards.</param>
    /// <param name="isPhysical">True: wait until the history is deleted from the disk.</param>
    /// <param name="cancellationToken">Ends the wait, but not the compaction.</param>
    /// <exception cref="Grpc.GrpcException">The call was refused, or its outcome is unknown.</exception>
    Task CompactAsync(Revision revision, bool isPhysical = false, CancellationToken cancellationToken = default);

    /// <summary>Reads keys. Retried while members are unavailable.</summary>
    Task<RangeResponse> RangeAsync(RangeRequest request, CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads keys in several parts, for ranges that are too large for one answer. Needs KvStore or etcd 3.7. Together,
    /// the parts are the answer of <see cref="RangeAsync"/>. If the stream breaks, this throws, because the result
    /// would be incomplete.
    /// </summary>
    IAsyncEnumerable<RangeResponse> RangeStreamAsync(
        RangeRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Sets a key.</summary>
    Task<PutResponse> PutAsync(PutRequest request, CancellationToken cancellationToken = default);

    /// <summary>Deletes keys.</summary>
    Task<DeleteRangeResponse> DeleteRangeAsync(
        DeleteRangeRequest request,
        CancellationToken cancellationToken = default
    );

    /// <summary>Runs a transaction. If it only reads, it is retried while members are unavailable.</summary>
    Task<TxnResponse> TxnAsync(TxnRequest request, CancellationToken cancellationToken = default);

    /// <summary>Deletes the history before a revision.</summary>
    Task<CompactionResponse> CompactAsync(CompactionRequest request, CancellationToken cancellationToken = default);
}
