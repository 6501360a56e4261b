using System.Text;
using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>The pages for monitoring, and the JSON gateway. One client calls the leader with HTTP/1.1.</summary>
internal static class HttpRows
{
    public static IEnumerable<CallRow> All =>
        [
            PageRow("/metrics", calls: 20, mark: "\netcd_server_has_leader 1"),
            PageRow("/health", calls: 100, mark: "\"health\":\"true\""),
            PageRow("/readyz", calls: 100, mark: "ok"),
            CallRow.Repeated("JSON: put", calls: 60, clients: 1, static (turn, _) => PutAsync(turn)),
            CallRow.Repeated("JSON: get", calls: 150, clients: 1, static (turn, _) =>
                RangeAsync(turn, new RangeRequest { Key = turn.Stored.Listed.AnyKey() }, pairs: 1)
            ),
            CallRow.Repeated("JSON: list of all", calls: 2, clients: 1, static (turn, _) =>
                RangeAsync(turn, turn.Stored.Listed.ListRequest(), turn.Stored.Listed.Count)
            ),
        ];

    private static CallRow PageRow(string path, int calls, string mark) =>
        CallRow.Repeated(path, calls, clients: 1, async (turn, _) =>
        {
            var page = await turn.Target.Http.GetStringAsync(new Uri(path, UriKind.Relative), turn.Limit);
            Expect.That(page.Contains(mark, StringComparison.Ordinal), $"{path} has {mark}");
        });

    private static async Task PutAsync(CallTurn turn)
    {
        var keys = turn.Stored.Overwritten;
        var answer = await PostAsync(
            turn,
            "/v3/kv/put",
            new PutRequest { Key = keys.AnyKey(), Value = keys.NewValue() }
        );
        Expect.Count(answer.AsSpan().Count("\"revision\":"u8), 1, "revisions");
    }

    private static async Task RangeAsync(CallTurn turn, RangeRequest request, long pairs)
    {
        var answer = await PostAsync(turn, "/v3/kv/range", request);
        Expect.Count(answer.AsSpan().Count("\"value\":"u8), pairs, "values");
    }

    private static async Task<byte[]> PostAsync(CallTurn turn, string path, IMessage request)
    {
        using var body = new StringContent(JsonFormatter.Default.Format(request), Encoding.UTF8, "application/json");
        using var response = await turn.Target.Http.PostAsync(new Uri(path, UriKind.Relative), body, turn.Limit);
        return await response.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync(turn.Limit);
    }
}
