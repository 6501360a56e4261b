using Google.Protobuf;
using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Single keys: put, range and transaction, by few and by many clients.</summary>
internal static class CallRows
{
    private const string Method =
        "Each row has new servers, which hold 10,000 keys of 256 B. h2load needs little CPU time itself, so it shows "
        + "the servers best. It sends one request over and over, with a deadline, on 20 connections with 25 streams each.";

    private static readonly KeySpace Keys = new();

    public static RowGroup OneMember() =>
        Group(
            "One member without TLS",
            members: 1,
            [
                Puts with
                {
                    Targets =
                    [
                        Target.AtLeast(Aspect.Ratio, 2.2, Bottleneck.Http2),
                        Target.AtMost(Aspect.CpuRatio, 0.45, Bottleneck.Http2),
                    ],
                },
                Ranges with
                {
                    Targets =
                    [
                        Target.AtLeast(Aspect.Ratio, 2, Bottleneck.EmptyCall),
                        Target.AtMost(Aspect.CpuRatio, 0.5, Bottleneck.EmptyCall),
                    ],
                },
                LonePuts with
                {
                    Targets =
                    [
                        Target.AtLeast(Aspect.Ratio, 1.6, Bottleneck.RoundTrip),
                        Target.AtMost(Aspect.P99Ratio, 0.7, Bottleneck.RoundTrip),
                    ],
                },
            ]
        );

    /// <summary>For the comparison with an earlier release.</summary>
    public static RowGroup FullLoad() => Group("Full load of one member", members: 1, [Puts, Ranges, Txns, LonePuts]);

    public static RowGroup FullLoadOfThree() =>
        Group("Full load of three members", members: 3, [Puts]) with
        {
            Method = "As for one member. All calls go to the leader.",
        };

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
