using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Unusual requests: transactions at the limit of operations, requests at the limit of size, invalid enum values,
/// leases at the limits of id and time, and the maintenance and cluster calls whose answers one member can give.
/// </summary>
internal sealed class EdgeRequests(Prng random)
{
    /// <summary>
    /// Leases from this ID on may expire during a run. Ordinary requests do not use them, and lists of leases are
    /// compared without them.
    /// </summary>
    public const long ShortLivedLeaseMin = 1_000_000;

    private const int TxnOpsMax = 128;
    private const int RequestBytesMax = 1_572_864;

    // A margin for requests at the size limit. The server wraps each request in a raft log record, which adds about 20
    // bytes, depending on the request's ID.
    private const int RecordBytes = 64;

    // This generator cycles through OfKeys general kinds of request, and then OfMembers kinds that concern the cluster.
    private const int OfKeys = 26,
        OfMembers = 7;

    private int _asked;
    private long _nextLease = ShortLivedLeaseMin;

    public bool HasAskedAll => _asked >= OfKeys + OfMembers;

    /// <summary>
    /// Generates the next request. A HashKV request never names a revision at which the store was compacted, because
    /// etcd would return the hash that it cached during that compaction (differences 7 and 135 in compatibility.md).
    /// </summary>
    public RandomRequest Next(long revision, IReadOnlySet<long> compactions)
    {
        while (true)
        {
            var request = Next(revision);
            if (request.Message is not HashKVRequest hash || !compactions.Contains(hash.Revision))
                return request;
        }
    }

    /// <summary>Cycles through the kinds of request in order, so that even a short run has every kind.</summary>
    private RandomRequest Next(long revision) =>
        (_asked++ % (OfKeys + OfMembers)) switch
        {
            0 => Txn(Ranges(TxnOpsMax)),
            1 => Txn(Ranges(TxnOpsMax + 1)),
            2 => Txn(Nested(random.Between(1, TxnOpsMax), TxnOpsMax)),
            3 => Txn(Puts(TxnOpsMax)),
            4 => Txn(SamePutTwice()),
            5 => Put(RequestBytesMax + RecordBytes),
            6 => Put(RequestBytesMax + (512 * 1024) + RecordBytes),
            7 => Put(RequestBytesMax - (16 * 1024)),
            // Delete the key "large" that the previous request has put, or hundreds of later responses would contain
            // its value.
            8 => new(GrpcPaths.DeleteRange, new DeleteRangeRequest { Key = Key("large") }, DeleteRangeResponse.Parser),
            9 => new(
                GrpcPaths.Range,
                new RangeRequest
                {
                    Key = Key("k/"),
                    RangeEnd = Key("k0"),
                    SortOrder = (RangeRequest.Types.SortOrder)7,
                },
                RangeResponse.Parser
            ),
            10 => Txn(UnknownCompare()),
            11 => Grant(0, 5000 + random.Below(100)),
            12 => Grant(-random.Between(1, 5), 5000),
            13 => Grant(_nextLease++, 0),
            14 => Grant(_nextLease++, -1),
            15 => Grant(_nextLease++, 9_000_000_000),
            16 => new(
                GrpcPaths.LeaseRevoke,
                new LeaseRevokeRequest { ID = -random.Between(0, 5) },
                LeaseRevokeResponse.Parser
            ),
            17 => HashKv(0),
            18 => HashKv(Math.Max(1, revision - random.Below(5))),
            19 => HashKv(revision + 1 + random.Below(2)),
            20 => HashKv(1),
            21 => Alarm(AlarmRequest.Types.AlarmAction.Get, 0),
            // Alarm requests never have an unknown action, because that crashes etcd 3.5 (difference by design 9 in
            // differential.md).
            22 => Alarm(AlarmRequest.Types.AlarmAction.Get, 1),
            23 => Alarm(AlarmRequest.Types.AlarmAction.Deactivate, 1),
            24 => new(GrpcPaths.MemberRemove, new MemberRemoveRequest { ID = 77 }, MemberRemoveResponse.Parser),
            25 => new(GrpcPaths.MemberPromote, new MemberPromoteRequest { ID = 77 }, MemberPromoteResponse.Parser),
            var kind => OfCluster(kind - OfKeys),
        };

    private RandomRequest OfCluster(int kind) =>
        kind switch
        {
            0 => new(
                GrpcPaths.MemberList,
                new MemberListRequest { Linearizable = random.Chance(1, 2) },
                MemberListResponse.Parser
            ),
            1 => new(
                GrpcPaths.MemberAdd,
                new MemberAddRequest { PeerURLs = { "not a url" } },
                MemberAddResponse.Parser
            ),
            2 => new(GrpcPaths.MemberAdd, new MemberAddRequest(), MemberAddResponse.Parser),
            3 => new(
                GrpcPaths.MemberUpdate,
                new MemberUpdateRequest { ID = 77, PeerURLs = { "http://127.0.0.1:1" } },
                MemberUpdateResponse.Parser
            ),
            4 => new(GrpcPaths.MoveLeader, new MoveLeaderRequest { TargetID = 77 }, MoveLeaderResponse.Parser),
            5 => new(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser),
            _ => new(GrpcPaths.Defragment, new DefragmentRequest(), DefragmentResponse.Parser),
        };

    private static RandomRequest Put(int bytes) =>
        new(
            GrpcPaths.Put,
            new PutRequest { Key = Key("large"), Value = ByteString.CopyFrom(new byte[bytes]) },
            PutResponse.Parser
        );

    private static RandomRequest Txn(TxnRequest txn) => new(GrpcPaths.Txn, txn, TxnResponse.Parser);

    private static TxnRequest Ranges(int count)
    {
        var txn = new TxnRequest();
        for (var i = 0; i < count; i++)
            txn.Success.Add(new RequestOp { RequestRange = new RangeRequest { Key = Key($"k/{i % 12}") } });
        return txn;
    }

    private TxnRequest Puts(int count)
    {
        var txn = new TxnRequest();
        for (var i = 0; i < count; i++)
            txn.Success.Add(
                new RequestOp
                {
                    RequestPut = new PutRequest { Key = Key($"many/{i}"), PrevKv = random.Chance(1, 3) },
                }
            );
        return txn;
    }

    /// <summary>
    /// Outer and nested operations share one limit. Builds a transaction at that limit, or one operation above it.
    /// </summary>
    private TxnRequest Nested(long outer, int budget)
    {
        var inner = (int)Math.Max(0, budget - outer + random.Below(2));
        var txn = Ranges((int)outer - 1);
        txn.Success.Add(new RequestOp { RequestTxn = Ranges(inner) });
        return txn;
    }

    private TxnRequest SamePutTwice()
    {
        var put = new RequestOp { RequestPut = new PutRequest { Key = Key("twice") } };
        var nested = new RequestOp { RequestTxn = new TxnRequest { Success = { put.Clone() } } };
        return random.Below(4) switch
        {
            0 => new TxnRequest { Success = { put, nested } },
            1 => new TxnRequest { Success = { nested, nested.Clone() } },
            2 => new TxnRequest
            {
                Success =
                {
                    new RequestOp
                    {
                        RequestTxn = new TxnRequest { Success = { put }, Failure = { put.Clone() } },
                    },
                },
            },
            _ => new TxnRequest { Success = { put }, Failure = { put.Clone() } },
        };
    }

    private TxnRequest UnknownCompare() =>
        new()
        {
            Compare =
            {
                new Compare
                {
                    Key = Key("k/1"),
                    Result = (Compare.Types.CompareResult)random.Between(3, 9),
                    Target = (Compare.Types.CompareTarget)random.Between(4, 9),
                },
            },
            Success = { new RequestOp { RequestRange = new RangeRequest { Key = Key("k/1") } } },
        };

    private static RandomRequest Grant(long id, long seconds) =>
        new(GrpcPaths.LeaseGrant, new LeaseGrantRequest { ID = id, TTL = seconds }, LeaseGrantResponse.Parser);

    private static RandomRequest HashKv(long revision) =>
        new(GrpcPaths.HashKv, new HashKVRequest { Revision = revision }, HashKVResponse.Parser);

    private static RandomRequest Alarm(AlarmRequest.Types.AlarmAction action, ulong member) =>
        new(
            GrpcPaths.Alarm,
            new AlarmRequest
            {
                Action = action,
                MemberID = member,
                Alarm = AlarmType.Nospace,
            },
            AlarmResponse.Parser
        );

    private static ByteString Key(string text) => ByteString.CopyFromUtf8(text);
}
