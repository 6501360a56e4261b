using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Election;
using KvStore.Protocol.Lock;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>Locks and elections. The name of each is a key of the turn, so no turn waits for an earlier one.</summary>
internal static class CoordinationRows
{
    private const int Observers = 30;
    private const string ProclaimPath = GrpcPaths.ElectionService + "Proclaim";
    private const string ResignPath = GrpcPaths.ElectionService + "Resign";

    /// <summary>Waits for the lock or the leadership, and gives it up at once.</summary>
    private delegate Task Hold(CallTurn turn, GrpcChannel channel, KeySpace keys, long lease);

    public static IEnumerable<CallRow> All =>
        [
            AloneRow("lock: lock and unlock, alone", LockAndUnlockAsync),
            CrowdRow("lock: hand over in a crowd", LockAndUnlockAsync),
            AloneRow("election: campaign and resign, alone", CampaignAndResignAsync),
            CrowdRow("election: hand over in a crowd", CampaignAndResignAsync),
            new("election: proclaim", PrepareProclamationsAsync),
            new("election: observe, for each value and observer", PrepareObserversAsync),
        ];

    private static CallRow AloneRow(string name, Hold hold) => new(name, async turn =>
        {
            var leases = await turn.GrantAsync(1);
            return () =>
                ContendAsync(turn, hold, [.. Enumerable.Repeat(leases[0], turn.Options.Repeats(30))], clients: 1);
        });

    private static CallRow CrowdRow(string name, Hold hold) => new(name, async turn =>
        {
            var leases = await turn.GrantAsync(Math.Max(2, turn.Options.Keys / 200));
            return () => ContendAsync(turn, hold, leases, clients: leases.Length);
        });

    private static async Task<long> ContendAsync(CallTurn turn, Hold hold, long[] leases, int clients)
    {
        var keys = turn.NewKeys(1);
        await turn.RepeatAsync(leases.Length, clients, (channel, number) => hold(turn, channel, keys, leases[number]));
        await turn.ExpectKeysAsync(keys, expected: 0);
        return leases.Length;
    }

    private static async Task LockAndUnlockAsync(CallTurn turn, GrpcChannel channel, KeySpace keys, long lease)
    {
        var request = new LockRequest { Name = keys.Key(0), Lease = lease };
        var held = await turn.CallAsync(channel, GrpcPaths.Lock, request, LockResponse.Parser);
        Expect.That(held.Key.Span.StartsWith(request.Name.Span), "the holder's key begins with the lock's name");
        await turn.CallAsync(channel, GrpcPaths.Unlock, new UnlockRequest { Key = held.Key }, UnlockResponse.Parser);
    }

    private static async Task CampaignAndResignAsync(CallTurn turn, GrpcChannel channel, KeySpace keys, long lease)
    {
        var leader = await CampaignAsync(turn, channel, keys, lease);
        await turn.CallAsync(channel, ResignPath, new ResignRequest { Leader = leader }, ResignResponse.Parser);
    }

    private static async Task<LeaderKey> CampaignAsync(CallTurn turn, GrpcChannel channel, KeySpace keys, long lease)
    {
        var request = new CampaignRequest
        {
            Name = keys.Key(0),
            Lease = lease,
            Value = keys.NewValue(),
        };
        var answer = await turn.CallAsync(channel, GrpcPaths.ElectionCampaign, request, CampaignResponse.Parser);
        Expect.That(answer.Leader?.Lease == lease, "the candidate leads");
        return answer.Leader!;
    }

    private static async Task<MeasuredWork> PrepareProclamationsAsync(CallTurn turn)
    {
        var keys = turn.NewKeys(1);
        var leases = await turn.GrantAsync(1);
        var leader = await CampaignAsync(turn, turn.First, keys, leases[0]);
        return async () =>
        {
            var calls = await turn.RepeatAsync(turn.Options.Repeats(50), clients: 1, (_, _) =>
                ProclaimAsync(turn, leader, keys.NewValue())
            );
            var request = new LeaderRequest { Name = leader.Name };
            var answer = await turn.CallAsync(turn.First, GrpcPaths.ElectionLeader, request, LeaderResponse.Parser);
            return Expect.Count(answer.Kv.Version - 1, calls, "proclaimed values");
        };
    }

    private static async Task<MeasuredWork> PrepareObserversAsync(CallTurn turn)
    {
        var keys = turn.NewKeys(1);
        var leases = await turn.GrantAsync(1);
        var leader = await CampaignAsync(turn, turn.First, keys, leases[0]);
        List<ServerStreamingCall<LeaderResponse>> observers = [];
        for (var number = 0; number < Observers; number++)
            observers.Add(await ObserveAsync(turn, turn.Channels[number % turn.Channels.Count], leader));

        async Task ProclaimAndObserveAsync()
        {
            var value = keys.NewValue();
            await ProclaimAsync(turn, leader, value);
            foreach (var observer in observers)
                Expect.That(
                    await observer.MoveNextAsync(turn.Limit) && observer.Current.Kv.Value == value,
                    "each observer gets each value"
                );
        }

        // etcd starts an observer's watcher in the past. The first value waits until that watcher has caught up.
        await ProclaimAndObserveAsync();
        return async () =>
            observers.Count
            * await turn.RepeatAsync(turn.Options.Repeats(30), clients: 1, (_, _) => ProclaimAndObserveAsync());
    }

    /// <summary>
    /// Observers begin one by one, and stay until the cluster ends. When many began and ended together, a member of
    /// etcd 3.7.1 sometimes sent its observers no further value.
    /// </summary>
    private static async Task<ServerStreamingCall<LeaderResponse>> ObserveAsync(
        CallTurn turn,
        GrpcChannel channel,
        LeaderKey leader
    )
    {
        var request = new LeaderRequest { Name = leader.Name };
        var observer = channel.ServerStreaming(GrpcPaths.ElectionObserve, request, LeaderResponse.Parser);
        turn.Target.Streams.Add(observer);
        Expect.That(await observer.MoveNextAsync(turn.Limit), "an observer first gets the present leader");
        return observer;
    }

    private static Task<ProclaimResponse> ProclaimAsync(CallTurn turn, LeaderKey leader, ByteString value) =>
        turn.CallAsync(
            turn.First,
            ProclaimPath,
            new ProclaimRequest { Leader = leader, Value = value },
            ProclaimResponse.Parser
        );
}
