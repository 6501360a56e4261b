using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using CompareResult = KvStore.Protocol.Etcd.Compare.Types.CompareResult;
using CompareTarget = KvStore.Protocol.Etcd.Compare.Types.CompareTarget;

namespace KvStore.Client;

/// <summary>
/// Rebuilds the lost answer of a transaction from the store's history. All of its writes have the revision in
/// <paramref name="header"/>, so it has seen the store at the revision before, with its own earlier writes.
/// </summary>
internal sealed class LostAnswer(KvCalls kv, ResponseHeader header)
{
    private long Before => header.Revision - 1;

    public async Task<TxnResponse> RebuildAsync(TxnRequest txn, bool succeeded, CancellationToken cancellationToken)
    {
        List<Step> steps = [];
        var answer = await TraceAsync(txn, succeeded, steps, cancellationToken).ConfigureAwait(false);
        for (var i = 0; i < steps.Count; i++)
        {
            var (request, response) = steps[i];
            var earlier = WritesOf(steps.Take(i));
            if (request.RequestPut is { } put)
                response.ResponsePut = await PutAsync(put, cancellationToken).ConfigureAwait(false);
            if (request.RequestDeleteRange is { } delete)
                response.ResponseDeleteRange = await DeleteAsync(delete, earlier, cancellationToken)
                    .ConfigureAwait(false);
            if (request.RequestRange is { } range)
            {
                var revision = RevisionSeenBy(range, earlier, later: WritesOf(steps.Skip(i)));
                response.ResponseRange = await ReadAsync(range, revision, cancellationToken).ConfigureAwait(false);
            }
        }

        return answer;
    }

    private static List<KeyRange> WritesOf(IEnumerable<Step> steps)
    {
        List<KeyRange> writes = [];
        foreach (var (request, _) in steps)
        {
            if (request.RequestPut is { } put)
                writes.Add(KeyRange.One(put.Key));
            if (request.RequestDeleteRange is { } delete)
                writes.Add(KeyRange.Of(delete.Key, delete.RangeEnd));
        }

        return writes;
    }

    private static bool Holds(Compare compare, KeyValue key)
    {
        var order = compare.Target switch
        {
            CompareTarget.Version => key.Version.CompareTo(compare.Version),
            CompareTarget.Create => key.CreateRevision.CompareTo(compare.CreateRevision),
            CompareTarget.Mod => key.ModRevision.CompareTo(compare.ModRevision),
            CompareTarget.Lease => key.Lease.CompareTo(compare.Lease),
            _ => key.Value.Span.SequenceCompareTo(compare.Value.Span),
        };
        return compare.Result switch
        {
            CompareResult.Equal => order == 0,
            CompareResult.Greater => order > 0,
            CompareResult.Less => order < 0,
            _ => order != 0,
        };
    }

    /// <summary>Adds the operations that have run to the steps, and returns an answer with a place for each.</summary>
    private async Task<TxnResponse> TraceAsync(
        TxnRequest txn,
        bool succeeded,
        List<Step> steps,
        CancellationToken cancellationToken
    )
    {
        var answer = new TxnResponse { Header = header, Succeeded = succeeded };
        foreach (var request in succeeded ? txn.Success : txn.Failure)
        {
            var response = new ResponseOp();
            answer.Responses.Add(response);
            if (request.RequestTxn is not { } nested)
            {
                steps.Add(new Step(request, response));
                continue;
            }

            var held = await HeldAsync(nested, cancellationToken).ConfigureAwait(false);
            response.ResponseTxn = await TraceAsync(nested, held, steps, cancellationToken).ConfigureAwait(false);
        }

        return answer;
    }

    /// <summary>Servers check the conditions of all nested transactions before the first write.</summary>
    private async Task<bool> HeldAsync(TxnRequest nested, CancellationToken cancellationToken)
    {
        foreach (var compare in nested.Compare)
        {
            var request = new RangeRequest { Key = compare.Key, RangeEnd = compare.RangeEnd };
            var read = await ReadAsync(request, Before, cancellationToken).ConfigureAwait(false);
            var holds =
                read.Kvs.Count == 0
                    ? compare.Target != CompareTarget.Value && Holds(compare, new KeyValue())
                    : read.Kvs.All(key => Holds(compare, key));
            if (!holds)
                return false;
        }

        return true;
    }

    private async Task<PutResponse> PutAsync(PutRequest put, CancellationToken cancellationToken)
    {
        if (!put.PrevKv)
            return new PutResponse { Header = header };
        var read = await ReadAsync(new RangeRequest { Key = put.Key }, Before, cancellationToken).ConfigureAwait(false);
        return new PutResponse { Header = header, PrevKv = read.Kvs.FirstOrDefault() };
    }

    private async Task<DeleteRangeResponse> DeleteAsync(
        DeleteRangeRequest delete,
        List<KeyRange> earlier,
        CancellationToken cancellationToken
    )
    {
        var request = new RangeRequest
        {
            Key = delete.Key,
            RangeEnd = delete.RangeEnd,
            KeysOnly = !delete.PrevKv,
            CountOnly = !delete.PrevKv && !earlier.Exists(KeyRange.Of(delete.Key, delete.RangeEnd).Overlaps),
        };
        var read = await ReadAsync(request, Before, cancellationToken).ConfigureAwait(false);
        var deleted = read.Kvs.Where(key => !earlier.Exists(write => write.Contains(key.Key))).ToList();
        return new DeleteRangeResponse
        {
            Header = header,
            Deleted = request.CountOnly ? read.Count : deleted.Count,
            PrevKvs = { delete.PrevKv ? deleted : [] },
        };
    }

    private long RevisionSeenBy(RangeRequest range, List<KeyRange> earlier, List<KeyRange> later)
    {
        var keys = KeyRange.Of(range.Key, range.RangeEnd);
        if (range.Revision > 0)
            return range.Revision;
        if (!earlier.Exists(keys.Overlaps))
            return Before;
        if (!later.Exists(keys.Overlaps))
            return header.Revision;
        throw new GrpcException(
            StatusCode.FailedPrecondition,
            "no revision shows a range as it was between two writes to it"
        );
    }

    private async Task<RangeResponse> ReadAsync(RangeRequest range, long revision, CancellationToken cancellationToken)
    {
        // A serializable read could reach a member that lacks the revision.
        var request = new RangeRequest(range) { Revision = revision, Serializable = false };
        var read = await kv.RangeAsync(request, cancellationToken).ConfigureAwait(false);
        read.Header = header;
        return read;
    }

    private sealed record Step(RequestOp Request, ResponseOp Response);
}
