using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Benchmarks.CallTurn;
using static KvStore.Protocol.Etcd.Compare.Types;

namespace KvStore.Benchmarks;

/// <summary>Puts, transactions and deletions.</summary>
internal static class WriteRows
{
    private const int Writes = 400;
    private const int Transactions = 30;
    private const int Operations = 100;

    public static CallRow Put { get; } = PutRow("put", wantsPrevious: false);

    public static IEnumerable<CallRow> All =>
        [
            Put,
            PutRow("put with the previous value", wantsPrevious: true),
            CallRow.Repeated("put of 1 MB", calls: 4, clients: 2, PutLargeAsync),
            CallRow.Repeated("transaction of 100 puts, or of 256 KiB", Transactions, FewClients, PutManyAsync),
            CallRow.Repeated("transaction of 100 gets", Transactions, FewClients, GetManyAsync),
            CallRow.Repeated(
                "transaction of 100 compared values and a put",
                Transactions,
                FewClients,
                CompareValuesAsync
            ),
            CallRow.Repeated("transaction that compares a prefix", calls: 3, clients: 1, ComparePrefixAsync),
            new("delete of one key", PrepareSingleDeletesAsync),
            DeletePrefixRow("delete of a prefix, for each key", wantsPrevious: false),
            DeletePrefixRow("delete with previous values, for each key", wantsPrevious: true),
        ];

    private static CallRow PutRow(string name, bool wantsPrevious) =>
        CallRow.Repeated(name, Writes, ManyClients, async (turn, channel) =>
        {
            var request = PutOf(turn.Stored.Overwritten);
            request.PrevKv = wantsPrevious;
            var answer = await turn.PutAsync(channel, request);
            Expect.That(answer.Header.Revision > turn.Stored.HotRevision, "a put has a new revision");
            Expect.Count(answer.PrevKv?.Value.Length ?? 0, wantsPrevious ? request.Value.Length : 0, "previous bytes");
        });

    private static PutRequest PutOf(KeySpace keys) => new() { Key = keys.AnyKey(), Value = keys.NewValue() };

    private static async Task PutLargeAsync(CallTurn turn, GrpcChannel channel)
    {
        var answer = await turn.PutAsync(channel, PutOf(turn.Stored.Large with { Prefix = "large-put/", Count = 1 }));
        Expect.That(answer.Header.Revision > turn.Stored.HotRevision, "a put has a new revision");
    }

    private static Task<TxnResponse> PutManyAsync(CallTurn turn, GrpcChannel channel)
    {
        var keys = turn.Stored.Overwritten;
        var count = new BatchPutWorkload(keys, ClusterLoad.Options).Puts;
        // A transaction may write a key only once.
        HashSet<ByteString> chosen = [];
        while (chosen.Count < count)
            chosen.Add(keys.AnyKey());
        var puts = chosen.Select(key => new PutRequest { Key = key, Value = keys.NewValue() });
        return CommitAsync(turn, channel, [], puts.Select(static put => new RequestOp { RequestPut = put }));
    }

    private static async Task GetManyAsync(CallTurn turn, GrpcChannel channel)
    {
        var gets = Enumerable.Range(0, Operations).Select(_ => new RangeRequest { Key = turn.Stored.Listed.AnyKey() });
        var answer = await CommitAsync(
            turn,
            channel,
            [],
            gets.Select(static get => new RequestOp { RequestRange = get })
        );
        Expect.Count(answer.Responses.Sum(static response => response.ResponseRange.Kvs.Count), Operations, "pairs");
    }

    private static Task CompareValuesAsync(CallTurn turn, GrpcChannel channel)
    {
        Compare IsNotEmpty(int _) =>
            new()
            {
                Key = turn.Stored.Listed.AnyKey(),
                Target = CompareTarget.Value,
                Result = CompareResult.NotEqual,
                Value = ByteString.Empty,
            };
        return PutIfAsync(turn, channel, Enumerable.Range(0, Operations).Select(IsNotEmpty));
    }

    private static Task ComparePrefixAsync(CallTurn turn, GrpcChannel channel)
    {
        var isUnchanged = new Compare
        {
            Key = turn.Stored.Listed.Start(),
            RangeEnd = turn.Stored.Listed.End,
            Target = CompareTarget.Mod,
            Result = CompareResult.Less,
            ModRevision = turn.Stored.HotRevision,
        };
        return PutIfAsync(turn, channel, [isUnchanged]);
    }

    private static Task<TxnResponse> PutIfAsync(CallTurn turn, GrpcChannel channel, IEnumerable<Compare> conditions) =>
        CommitAsync(turn, channel, conditions, [new RequestOp { RequestPut = PutOf(turn.Stored.Overwritten) }]);

    private static async Task<TxnResponse> CommitAsync(
        CallTurn turn,
        GrpcChannel channel,
        IEnumerable<Compare> conditions,
        IEnumerable<RequestOp> operations
    )
    {
        var request = new TxnRequest { Compare = { conditions }, Success = { operations } };
        var answer = await turn.CallAsync(channel, GrpcPaths.Txn, request, TxnResponse.Parser);
        Expect.That(answer.Succeeded, "the transaction's conditions hold");
        Expect.Count(answer.Responses.Count, request.Success.Count, "responses");
        return answer;
    }

    private static async Task<MeasuredWork> PrepareSingleDeletesAsync(CallTurn turn)
    {
        var keys = turn.NewKeys(turn.Options.Repeats(Writes));
        await turn.FillAsync(keys);
        return () =>
            turn.RepeatAsync(keys.Count, ManyClients, (channel, number) =>
                DeleteAsync(turn, channel, new DeleteRangeRequest { Key = keys.Key(number) }, expected: 1)
            );
    }

    private static CallRow DeletePrefixRow(string name, bool wantsPrevious) => new(name, async turn =>
        {
            var keys = turn.NewKeys(turn.Options.Keys);
            await turn.FillAsync(keys);
            var request = new DeleteRangeRequest
            {
                Key = keys.Start(),
                RangeEnd = keys.End,
                PrevKv = wantsPrevious,
            };
            return () => DeleteAsync(turn, turn.First, request, keys.Count);
        });

    private static async Task<long> DeleteAsync(
        CallTurn turn,
        GrpcChannel channel,
        DeleteRangeRequest request,
        long expected
    )
    {
        var answer = await turn.CallAsync(channel, GrpcPaths.DeleteRange, request, DeleteRangeResponse.Parser);
        Expect.Count(answer.PrevKvs.Count, request.PrevKv ? expected : 0, "previous pairs");
        return Expect.Count(answer.Deleted, expected, "deleted keys");
    }
}
