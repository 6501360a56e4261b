using KvStore.Load;
using KvStore.Protocol.Etcd;
using static KvStore.Benchmarks.CallTurn;
using static KvStore.Protocol.Etcd.RangeRequest.Types;

namespace KvStore.Benchmarks;

/// <summary>Gets and lists.</summary>
internal static class ReadRows
{
    private const int Gets = 800;
    private const int Lists = 4;
    private const int Neighbours = 20;

    public static CallRow Get { get; } = GetRow("get", static stored => new() { Key = stored.Listed.AnyKey() });

    /// <summary>The key is always the same, so that the proxy can answer from its cache.</summary>
    public static CallRow SerializableGet { get; } =
        GetRow("serializable get", static stored => new() { Key = stored.Listed.Key(0), Serializable = true });

    public static CallRow List { get; } = ListRow("list of all", Lists, new(), pairs: null);

    public static IEnumerable<CallRow> All =>
        [
            Get,
            SerializableGet,
            GetRow("get of a missing key", static stored => new() { Key = Missing(stored.Listed).AnyKey() }, pairs: 0),
            GetRow("get of a key with many versions, in the past", static stored =>
                new() { Key = stored.Hot.Key(0), Revision = stored.HotRevision }
            ),
            RangeRow(
                "get of 1 MB",
                calls: 30,
                clients: 2,
                static stored => new() { Key = stored.Large.AnyKey() },
                pairs: 1
            ),
            RangeRow("list of 20 neighbours", calls: 400, ManyClients, NeighboursOf, Neighbours),
            List,
            ListRow("list, keys only", Lists, new() { KeysOnly = true }, pairs: null),
            ListRow("list, count only", calls: 50, new() { CountOnly = true }, pairs: 0),
            ListRow("list, first page of 10", calls: 50, new() { Limit = 10 }, pairs: 10),
            SortedRow("list, last 10 by key", SortTarget.Key, SortOrder.Descend, limit: 10),
            SortedRow("list, oldest by creation", SortTarget.Create, SortOrder.Ascend, limit: 1),
            SortedRow("list, newest 10 by change", SortTarget.Mod, SortOrder.Descend, limit: 10),
            SortedRow("list, first 10 by value", SortTarget.Value, SortOrder.Ascend, limit: 10),
            ListRow("list, changed since a revision", Lists, new() { MinModRevision = long.MaxValue }, pairs: 0),
        ];

    private static KeySpace Missing(KeySpace keys) => keys with { Prefix = "missing/" };

    private static RangeRequest NeighboursOf(StoredKeys stored)
    {
        var first = Random.Shared.NextInt64(stored.Listed.Count - Neighbours);
        return new RangeRequest { Key = stored.Listed.Key(first), RangeEnd = stored.Listed.Key(first + Neighbours) };
    }

    private static CallRow GetRow(string name, Func<StoredKeys, RangeRequest> request, int pairs = 1) =>
        RangeRow(name, Gets, ManyClients, request, pairs);

    private static CallRow RangeRow(
        string name,
        int calls,
        int clients,
        Func<StoredKeys, RangeRequest> request,
        int pairs
    ) => CallRow.Repeated(name, calls, clients, async (turn, channel) =>
        {
            var answer = await turn.RangeAsync(channel, request(turn.Stored));
            Expect.Count(answer.Kvs.Count, pairs, "pairs");
        });

    private static CallRow SortedRow(string name, SortTarget target, SortOrder order, int limit)
    {
        var settings = new RangeRequest
        {
            SortTarget = target,
            SortOrder = order,
            Limit = limit,
        };
        return ListRow(name, Lists, settings, limit);
    }

    /// <summary>A list of the whole prefix. Without a number of pairs, it must return all.</summary>
    private static CallRow ListRow(string name, int calls, RangeRequest settings, int? pairs) =>
        CallRow.Repeated(name, calls, clients: 1, async (turn, channel) =>
        {
            var keys = turn.Stored.Listed;
            var request = keys.ListRequest();
            request.MergeFrom(settings);
            var answer = await turn.RangeAsync(channel, request);
            Expect.Count(answer.Count, keys.Count, "counted keys");
            Expect.Count(answer.Kvs.Count, pairs ?? keys.Count, "pairs");
        });
}
