using Google.Protobuf;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Interop.Tests;

/// <summary>
/// Normalizes the responses of etcd and KvStore so that they can be compared. Clears server-specific values: cluster
/// and member IDs, the raft term, and the remaining seconds of a lease. Orders keys that tie under the requested sort,
/// because etcd returns them in any order. docs/internals/testing/differential.md numbers the intended differences
/// between etcd 3.5 and KvStore, which follows 3.7.
/// </summary>
internal static class AnswerComparison
{
    public static string Normalize(IMessage request, IMessage response)
    {
        switch (response)
        {
            case RangeResponse range:
                Clean(range.Header);
                CleanRange((RangeRequest)request, range);
                break;
            case PutResponse put:
                Clean(put.Header);
                break;
            case DeleteRangeResponse delete:
                Clean(delete.Header);
                break;
            case TxnResponse txn:
                Clean(txn.Header);
                CleanTxn((TxnRequest)request, txn);
                break;
            case CompactionResponse compact:
                Clean(compact.Header);
                break;
            case LeaseGrantResponse grant:
                Clean(grant.Header);
                // Each server chooses its own lease ID, so only the sign is compared.
                if (request is LeaseGrantRequest { ID: 0 })
                    grant.ID = Math.Sign(grant.ID);
                break;
            case LeaseRevokeResponse revoke:
                Clean(revoke.Header);
                break;
            case LeaseTimeToLiveResponse left:
                Clean(left.Header);
                if (left.TTL > 0)
                    left.TTL = 1;
                Sort(left.Keys);
                break;
            case LeaseLeasesResponse leases:
                Clean(leases.Header);
                var ordered = leases
                    .Leases.Where(lease => lease.ID < EdgeRequests.ShortLivedLeaseMin)
                    .OrderBy(lease => lease.ID)
                    .ToArray();
                leases.Leases.Clear();
                leases.Leases.Add(ordered);
                break;
            case HashKVResponse hash:
                Clean(hash.Header);
                // etcd 3.5 has no hash_revision field (difference by design 6 in differential.md).
                hash.HashRevision = 0;
                break;
            case StatusResponse status:
                return $"revision {status.Header.Revision}, learner {status.IsLearner}, leads {status.Leader == status.Header.MemberId}, {status.Errors}";
            case MemberListResponse members:
                return $"revision {members.Header.Revision}: {string.Join(", ", members.Members.Select(Shape))}";
            case AlarmResponse alarm:
                Clean(alarm.Header);
                break;
        }

        return MessageText.Of(response);
    }

    private static string Shape(Member member) =>
        $"{member.Name} {member.PeerURLs.Count} {member.ClientURLs.Count} {member.IsLearner}";

    private static void Clean(ResponseHeader? header)
    {
        if (header is null)
            return;
        header.ClusterId = 0;
        header.MemberId = 0;
        header.RaftTerm = 0;
    }

    private static void CleanTxn(TxnRequest request, TxnResponse response)
    {
        var operations = response.Succeeded ? request.Success : request.Failure;
        for (var i = 0; i < response.Responses.Count && i < operations.Count; i++)
        {
            if (response.Responses[i].ResponseRange is { } range && operations[i].RequestRange is { } asked)
                CleanRange(asked, range);
            else if (response.Responses[i].ResponseTxn is { } nested && operations[i].RequestTxn is { } inner)
                CleanTxn(inner, nested);
        }
    }

    private static void CleanRange(RangeRequest request, RangeResponse response)
    {
        var sorted =
            request.SortOrder != RangeRequest.Types.SortOrder.None
            || request.SortTarget != RangeRequest.Types.SortTarget.Key;
        if (!sorted || request.SortTarget == RangeRequest.Types.SortTarget.Key)
            return;
        // Go's sort is not stable, so etcd returns keys that tie on the sort target in any order. If the request has a
        // limit, any of the tied keys may be cut off.
        var truncated = request.Limit > 0 && response.More;
        var kvs = response.Kvs.ToArray();
        var last = kvs.Length > 0 ? SortField(request, kvs[^1]) : "";
        response.Kvs.Clear();
        for (var start = 0; start < kvs.Length; )
        {
            var end = start;
            while (end < kvs.Length && SortField(request, kvs[end]) == SortField(request, kvs[start]))
                end++;
            foreach (var kv in kvs[start..end].OrderBy(kv => kv.Key.ToBase64(), StringComparer.Ordinal))
                response.Kvs.Add(truncated && SortField(request, kv) == last ? Anonymous(request, kv) : kv);
            start = end;
        }
    }

    /// <summary>
    /// Reduces a key-value pair to the field that the range was sorted by. If a range's limit falls among keys that tie
    /// on that field, the two servers may return different keys, so only that field can be compared.
    /// </summary>
    private static KeyValue Anonymous(RangeRequest request, KeyValue kv) =>
        new() { Value = ByteString.CopyFromUtf8(SortField(request, kv)) };

    private static string SortField(RangeRequest request, KeyValue kv) =>
        request.SortTarget switch
        {
            RangeRequest.Types.SortTarget.Version => kv.Version.ToString(
                System.Globalization.CultureInfo.InvariantCulture
            ),
            RangeRequest.Types.SortTarget.Create => kv.CreateRevision.ToString(
                System.Globalization.CultureInfo.InvariantCulture
            ),
            RangeRequest.Types.SortTarget.Mod => kv.ModRevision.ToString(
                System.Globalization.CultureInfo.InvariantCulture
            ),
            // A keys-only response has no values, so all keys count as tied in a sort by value.
            RangeRequest.Types.SortTarget.Value => request.KeysOnly ? "" : kv.Value.ToBase64(),
            _ => kv.Key.ToBase64(),
        };

    private static void Sort(Google.Protobuf.Collections.RepeatedField<ByteString> keys)
    {
        var ordered = keys.OrderBy(key => key.ToBase64(), StringComparer.Ordinal).ToArray();
        keys.Clear();
        keys.Add(ordered);
    }
}
