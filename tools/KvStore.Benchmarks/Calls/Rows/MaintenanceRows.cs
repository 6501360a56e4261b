using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Benchmarks.CallTurn;

namespace KvStore.Benchmarks;

/// <summary>The calls of operators. A hash and a snapshot also cover what earlier rows have written.</summary>
internal static class MaintenanceRows
{
    public static IEnumerable<CallRow> All =>
        [
            CallRow.Repeated("status", calls: 800, ManyClients, StatusAsync),
            CallRow.Repeated("member list", calls: 800, ManyClients, ListMembersAsync),
            new("hash", PrepareHashAsync),
            CallRow.Of("snapshot", SnapshotAsync),
            new("compaction, for each removed version", PrepareCompactionAsync) { WritesWithoutRevision = true },
        ];

    private static async Task StatusAsync(CallTurn turn, GrpcChannel channel)
    {
        var status = await turn.CallAsync(channel, GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser);
        Expect.That(status is { Leader: > 0, DbSize: > 0 }, "the status has a leader and a size");
    }

    private static async Task ListMembersAsync(CallTurn turn, GrpcChannel channel)
    {
        var list = await turn.CallAsync(
            channel,
            GrpcPaths.MemberList,
            new MemberListRequest(),
            MemberListResponse.Parser
        );
        Expect.Count(list.Members.Count, turn.Options.Members, "members");
    }

    private static async Task<MeasuredWork> PrepareHashAsync(CallTurn turn)
    {
        // At a new revision, no server can repeat a hash that it remembers.
        var put = await turn.PutAsync(turn.First, new PutRequest { Key = turn.NewKeys(1).Key(0) });
        return async () =>
        {
            var answer = await turn.CallAsync(turn.First, GrpcPaths.HashKv, new HashKVRequest(), HashKVResponse.Parser);
            Expect.That(
                answer.Hash != 0 && answer.Header.Revision == put.Header.Revision,
                "the last revision has a hash"
            );
            return 1;
        };
    }

    private static async Task<long> SnapshotAsync(CallTurn turn)
    {
        using var parts = turn.First.ServerStreaming(
            GrpcPaths.Snapshot,
            new SnapshotRequest(),
            SnapshotResponse.Parser,
            turn.Target.CallOptions,
            turn.Limit
        );
        long bytes = 0;
        while (await parts.MoveNextAsync())
            bytes += parts.Current.Blob.Length;
        var large = turn.Stored.Large;
        Expect.That(bytes > large.Count * large.ValueBytes, "the snapshot is larger than the store's large values");
        return 1;
    }

    private static async Task<MeasuredWork> PrepareCompactionAsync(CallTurn turn)
    {
        var keys = turn.Stored.Overwritten;
        // The first turn would also remove the history of the earlier rows.
        if (!turn.Target.IsCompacted)
            await CompactAsync(turn);
        await turn.FillAsync(keys);
        return async () =>
        {
            await CompactAsync(turn);
            return keys.Count;
        };
    }

    private static async Task CompactAsync(CallTurn turn)
    {
        var request = new CompactionRequest { Revision = await turn.RevisionAsync(turn.First), Physical = true };
        await turn.CallAsync(turn.First, GrpcPaths.Compact, request, CompactionResponse.Parser);
        turn.Target.IsCompacted = true;
        try
        {
            await turn.RangeAsync(
                turn.First,
                new RangeRequest { Key = turn.Stored.Hot.Key(0), Revision = request.Revision - 1 }
            );
        }
        catch (GrpcException refused) when (refused.Code == StatusCode.OutOfRange)
        {
            return;
        }

        throw new InvalidOperationException("a compacted revision can still be read");
    }
}
