using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Generates seeded requests of every kind over few keys and leases, so that the requests interact. They use past,
/// current and future revisions, and about one in fifteen must be refused.
/// </summary>
internal sealed class RequestGenerator(ulong seed)
{
    private const int LeaseCount = 12;
    private const int NestedDepthMax = 2;

    /// <summary>
    /// Leases outlast the test by far, because the two servers would expire them at different moments.
    /// </summary>
    private const int LeaseTtlSecondsMin = 5000;

    private const int EdgeOneIn = 25;
    private const int UsualKinds = 9;

    private readonly Prng _random = new(seed);
    private readonly HashSet<long> _compactions = [];
    private readonly HashSet<string> _usual = [];
    private readonly EdgeRequests _edges = new(new Prng(~seed));

    /// <summary>The store's current revision, according to the latest answer.</summary>
    public long Revision { get; set; } = 1;

    public long Compacted { get; private set; }

    private void OnCompacted(long revision)
    {
        Compacted = revision;
        _compactions.Add(revision);
    }

    public IReadOnlySet<long> Compactions => _compactions;

    /// <summary>
    /// Tracks the store's current revision and its compactions from a successful request and its response.
    /// </summary>
    public void Observe(RandomRequest request, IMessage response)
    {
        Revision = response switch
        {
            PutResponse put => put.Header.Revision,
            DeleteRangeResponse delete => delete.Header.Revision,
            TxnResponse txn => txn.Header.Revision,
            RangeResponse range => range.Header.Revision,
            LeaseRevokeResponse revoke => revoke.Header.Revision,
            _ => Revision,
        };
        if (request.Message is CompactionRequest compact)
            OnCompacted(compact.Revision);
    }

    public LeaseKeepAliveRequest KeepAlive() => new() { ID = Lease() };

    /// <summary>Whether this generator has produced every kind of request at least once.</summary>
    public bool HasAskedAll => _usual.Count == UsualKinds && _edges.HasAskedAll;

    public RandomRequest Next()
    {
        if (_random.Chance(1, EdgeOneIn))
            return _edges.Next(Revision, _compactions);
        var request = Usual();
        _usual.Add(request.Path);
        return request;
    }

    private RandomRequest Usual() =>
        _random.Below(100) switch
        {
            < 28 => new(GrpcPaths.Put, Put(), PutResponse.Parser),
            < 55 => new(GrpcPaths.Range, Range(inTxn: false), RangeResponse.Parser),
            < 63 => new(GrpcPaths.DeleteRange, Delete(), DeleteRangeResponse.Parser),
            < 84 => new(GrpcPaths.Txn, WithoutEtcdCrash(Txn(0)), TxnResponse.Parser),
            < 89 => new(GrpcPaths.LeaseGrant, Grant(), LeaseGrantResponse.Parser),
            < 92 => new(GrpcPaths.LeaseRevoke, new LeaseRevokeRequest { ID = Lease() }, LeaseRevokeResponse.Parser),
            < 96 => new(
                GrpcPaths.LeaseTimeToLive,
                new LeaseTimeToLiveRequest { ID = Lease(), Keys = Coin() },
                LeaseTimeToLiveResponse.Parser
            ),
            < 98 => new(GrpcPaths.LeaseLeases, new LeaseLeasesRequest(), LeaseLeasesResponse.Parser),
            _ => new(GrpcPaths.Compact, Compact(), CompactionResponse.Parser),
        };

    /// <summary>How many revisions after the current revision a watcher may start.</summary>
    public const int FutureRevisionsMax = 3;

    public (ByteString Key, ByteString End) Interval(bool isOrdered = false)
    {
        switch (_random.Below(6))
        {
            case 0:
                return (Key(), ByteString.CopyFrom(0));
            case 1:
                return (ByteString.CopyFrom(0), ByteString.CopyFrom(0));
            case 2:
                return (ByteString.CopyFromUtf8("k/"), ByteString.CopyFromUtf8("k0"));
            default:
                var left = Key();
                var right = Key();
                // Put the two random keys in order, but sometimes leave the range's end before its start. For such a
                // range, the server must return an empty result, not an error.
                return left.Span.SequenceCompareTo(right.Span) < 0 || (!isOrdered && _random.Chance(1, 5))
                    ? (left, right)
                    : (right, left);
        }
    }

    public ByteString Key() =>
        _random.Below(40) switch
        {
            0 => ByteString.Empty,
            1 => ByteString.CopyFrom(0xff, 0xfe, 0x00),
            2 => ByteString.CopyFrom((byte)'k', (byte)'/', 0x00),
            < 14 => ByteString.CopyFromUtf8($"k/{_random.Below(12)}"),
            var n => ByteString.CopyFromUtf8(((char)('a' + (n % 16))).ToString()),
        };

    /// <summary>
    /// Usually picks the current revision, sometimes a past or compacted one, and seldom a future or negative one.
    /// </summary>
    public long SomeRevision() =>
        _random.Below(20) switch
        {
            < 10 => 0,
            < 15 => _random.Between(Math.Max(Compacted, 1), Math.Max(Revision, Compacted)),
            < 17 => _random.Between(Math.Max(1, Compacted - 3), Compacted + 3),
            17 => Revision + _random.Below(3),
            18 => Revision,
            _ => -1,
        };

    private PutRequest Put()
    {
        var put = new PutRequest
        {
            Key = Key(),
            Value = Value(),
            Lease = _random.Chance(1, 4) ? Lease() : 0,
            PrevKv = Coin(),
        };
        if (_random.Chance(1, 12))
        {
            put.IgnoreValue = true;
            if (!_random.Chance(1, 4))
                put.Value = ByteString.Empty;
        }

        if (_random.Chance(1, 12))
        {
            put.IgnoreLease = true;
            if (!_random.Chance(1, 4))
                put.Lease = 0;
        }

        return put;
    }

    private ByteString Value()
    {
        var bytes = new byte[_random.Below(_random.Chance(1, 20) ? 5000 : 40)];
        _random.Fill(bytes);
        return ByteString.CopyFrom(bytes);
    }

    private RangeRequest Range(bool inTxn)
    {
        var range = new RangeRequest { Key = Key() };
        if (!_random.Chance(1, 3))
            (range.Key, range.RangeEnd) = Interval();
        range.Revision = SomeRevision();
        if (Coin())
            range.Limit = _random.Between(-1, 6);
        if (_random.Chance(1, 3))
            range.SortOrder = (RangeRequest.Types.SortOrder)_random.Below(3);
        if (_random.Chance(1, 3))
            range.SortTarget = (RangeRequest.Types.SortTarget)_random.Below(5);
        range.Serializable = !inTxn && _random.Chance(1, 4);
        range.KeysOnly = _random.Chance(1, 8);
        range.CountOnly = _random.Chance(1, 10);
        if (_random.Chance(1, 10))
            range.MinModRevision = _random.Between(0, Revision);
        if (_random.Chance(1, 10))
            range.MaxModRevision = _random.Between(0, Revision);
        if (_random.Chance(1, 10))
            range.MinCreateRevision = _random.Between(0, Revision);
        if (_random.Chance(1, 10))
            range.MaxCreateRevision = _random.Between(0, Revision);
        return range;
    }

    private DeleteRangeRequest Delete()
    {
        var delete = new DeleteRangeRequest { Key = Key(), PrevKv = Coin() };
        if (_random.Chance(1, 3))
            (delete.Key, delete.RangeEnd) = Interval();
        return delete;
    }

    private TxnRequest Txn(int depth)
    {
        var txn = new TxnRequest();
        for (var i = _random.Below(3); i > 0; i--)
            txn.Compare.Add(Compare());
        for (var i = _random.Below(5); i > 0; i--)
            txn.Success.Add(Operation(depth));
        for (var i = _random.Below(4); i > 0; i--)
            txn.Failure.Add(Operation(depth));
        return txn;
    }

    /// <summary>
    /// Avoids a transaction that crashes every etcd member for good: an open-ended delete, followed by a put that keeps
    /// the value or lease of a deleted key. etcd misses the overlap, while KvStore refuses it (difference by design 4
    /// in compatibility.md).
    /// </summary>
    private static TxnRequest WithoutEtcdCrash(TxnRequest txn)
    {
        var operations = Operations(txn).ToArray();
        if (
            !operations.Any(operation =>
                operation.RequestDeleteRange is { } delete && delete.RangeEnd == ByteString.CopyFrom(0)
            )
        )
            return txn;
        foreach (var put in operations.Select(operation => operation.RequestPut).OfType<PutRequest>())
            put.IgnoreLease = put.IgnoreValue = false;
        return txn;
    }

    private static IEnumerable<RequestOp> Operations(TxnRequest txn) =>
        txn
            .Success.Concat(txn.Failure)
            .SelectMany(operation => operation.RequestTxn is { } nested ? Operations(nested) : [operation]);

    private RequestOp Operation(int depth) =>
        _random.Below(20) switch
        {
            < 7 => new RequestOp { RequestRange = Range(inTxn: true) },
            < 14 => new RequestOp { RequestPut = Put() },
            < 17 => new RequestOp { RequestDeleteRange = Delete() },
            18 when _random.Chance(1, 4) => new RequestOp(),
            _ when depth < NestedDepthMax => new RequestOp { RequestTxn = Txn(depth + 1) },
            _ => new RequestOp { RequestRange = new RangeRequest { Key = Key() } },
        };

    private Compare Compare()
    {
        var compare = new Compare
        {
            Key = Key(),
            Result = (Compare.Types.CompareResult)_random.Below(4),
            Target = (Compare.Types.CompareTarget)_random.Below(5),
        };
        if (_random.Chance(1, 5))
            (compare.Key, compare.RangeEnd) = Interval();
        switch (compare.Target)
        {
            case Protocol.Etcd.Compare.Types.CompareTarget.Version:
                compare.Version = _random.Below(4);
                break;
            case Protocol.Etcd.Compare.Types.CompareTarget.Create:
                compare.CreateRevision = Coin() ? 0 : _random.Between(0, Revision);
                break;
            case Protocol.Etcd.Compare.Types.CompareTarget.Mod:
                compare.ModRevision = Coin() ? 0 : _random.Between(0, Revision);
                break;
            case Protocol.Etcd.Compare.Types.CompareTarget.Lease:
                compare.Lease = Coin() ? 0 : Lease();
                break;
            case Protocol.Etcd.Compare.Types.CompareTarget.Value:
                compare.Value = Value();
                break;
        }

        return compare;
    }

    private LeaseGrantRequest Grant() =>
        new() { ID = Lease(), TTL = _random.Chance(1, 12) ? 9_000_000_001 : LeaseTtlSecondsMin + _random.Below(1000) };

    private CompactionRequest Compact() =>
        new()
        {
            Revision = _random.Below(8) switch
            {
                0 => Revision + 5,
                // Never compact at revision zero, where the servers differ (difference by design 8 in
                // compatibility.md).
                1 => Math.Max(1, Compacted),
                _ => _random.Between(Math.Max(1, Revision - 60), Revision),
            },
            Physical = Coin(),
        };

    private long Lease() => 1 + _random.Below(LeaseCount);

    private bool Coin() => _random.Chance(1, 2);
}
