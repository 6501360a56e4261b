using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Short loads that show whether a release is slower than an earlier one.</summary>
internal static class ReleaseRows
{
    private const string Method =
        "Each row has new servers, which hold 10,000 keys of 256 B. h2load needs little CPU time itself, so it shows "
        + "the servers best. It sends one request over and over, with a deadline, on 20 connections with 25 streams each.";

    private static readonly KeySpace Keys = new();

    public static RowGroup OneMember() => Group("Full load of one member", members: 1, [Puts, Ranges, Txns, LonePuts]);

    public static RowGroup ThreeMembers() =>
        Group("Full load of three members", members: 3, [Puts]) with
        {
            Method = "As for one member. All calls go to the leader.",
        };

    public static RowGroup Tails()
    {
        var ranges = new RangeWorkload(Keys, ClusterLoad.Options, isSerializable: false);
        Row[] rows =
        [
            Rate("put of 256 B, 200 clients", new PutWorkload(Keys, ClusterLoad.Options), clients: 200),
            Rate("range of one key, linearizable, 200 clients", ranges, clients: 200),
        ];
        return Group("Latency of three members with mutual TLS", members: 3, rows) with
        {
            Method =
                "Each row has new servers, which hold 10,000 keys of 256 B. Clients connect to all members. "
                + "The second table repeats each load at half of the slower server's rate.",
            UsesTls = true,
            HasFixedRates = true,
        };
    }

    public static RowGroup MillionKeys()
    {
        var keys = new KeySpace { Prefix = "large/", Count = 1_000_000 };
        var ranges = new RangeWorkload(keys, ClusterLoad.Options, isSerializable: false);
        Row[] rows =
        [
            Row.Timed("loading keys of 256 B, 100 in a transaction", cluster => cluster.FillInBatchesAsync(keys)),
            Row.Timed("start until it answers", static cluster => cluster.RestartAsync(isCold: false)),
            Rate("range of one key at random, 200 clients", ranges, clients: 200),
            Rate("pages of 500 keys, 1 client", new PagedWorkload(keys, pageKeys: 500), clients: 1),
            Rate("put of one key at random, 200 clients", new PutWorkload(keys, ClusterLoad.Options), clients: 200),
        ];
        return new RowGroup("A million keys", Members: 1, ClusterLifetime.Round, rows)
        {
            Method = "One member without TLS. In each round, a new server does all rows in order.",
        };
    }

    private static Row Puts => Many("put of 256 B, h2load", "Put", PutRequest());

    private static Row Ranges =>
        Many("range of one key, linearizable, h2load", "Range", new RangeRequest { Key = Keys.Key(1) });

    private static Row Txns => Many("txn of 256 B, h2load", "Txn", TxnRequest());

    private static Row LonePuts =>
        new("put of 256 B, 1 client, h2load", Unit.PerSecond, run =>
            H2Load.LoneAsync(run, "/etcdserverpb.KV/Put", PutRequest())
        );

    private static RowGroup Group(string title, int members, IReadOnlyList<Row> rows) =>
        new(title, members, ClusterLifetime.Row, rows)
        {
            PrepareAsync = cluster => cluster.FillInBatchesAsync(Keys),
            Method = Method,
        };

    private static Row Many(string name, string method, IMessage request) =>
        new(name, Unit.PerSecond, run => H2Load.RateAsync(run, "/etcdserverpb.KV/" + method, request));

    private static Row Rate(string name, IWorkload load, int clients) =>
        new(name, Unit.PerSecond, run => ClusterLoad.RateAsync(run, _ => load, clients));

    private static PutRequest PutRequest() => new() { Key = Keys.Key(1), Value = Keys.Value(new Primitives.Prng(1)) };

    /// <summary>
    /// The shape of <see cref="TxnWorkload"/>, with a comparison that always holds: the one request cannot know the
    /// last mod revision.
    /// </summary>
    private static TxnRequest TxnRequest() =>
        new()
        {
            Compare =
            {
                new Compare
                {
                    Key = Keys.Key(1),
                    Target = Compare.Types.CompareTarget.Mod,
                    Result = Compare.Types.CompareResult.Greater,
                },
            },
            Success = { new RequestOp { RequestPut = PutRequest() } },
            Failure = { new RequestOp { RequestRange = new RangeRequest { Key = Keys.Key(1) } } },
        };
}
