using KvStore.Load;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Benchmarks.CallTurn;

namespace KvStore.Benchmarks;

/// <summary>The calls of the lease service.</summary>
internal static class LeaseRows
{
    public static IEnumerable<CallRow> All =>
        [
            CallRow.Of("lease: grant", GrantAsync) with
            {
                WritesWithoutRevision = true,
            },
            new("lease: keep alive", PrepareRenewalsAsync),
            new("lease: list", PrepareListsAsync),
            new("lease: time to live, with its keys", PrepareTimeToLiveAsync),
            new("lease: revoke, for each key", PrepareRevocationAsync),
        ];

    private static async Task<long> GrantAsync(CallTurn turn)
    {
        var leases = await turn.GrantAsync(turn.Options.Repeats(400));
        return leases.Length;
    }

    private static async Task<MeasuredWork> PrepareRenewalsAsync(CallTurn turn)
    {
        var options = turn.Target.CallOptions with { Timeout = turn.Options.TurnLimit };
        var renewals = new KeepAliveWorkload(ManyClients, LeaseTime, options);
        await renewals.PrepareAsync(new LoadPlan { Channels = turn.Channels, Clients = ManyClients }, turn.Limit);
        return async () =>
        {
            var calls = turn.Options.Repeats(800);
            await ClusterLoad.CompleteAsync(renewals, turn.Channels, ManyClients, calls);
            return calls;
        };
    }

    private static async Task<MeasuredWork> PrepareListsAsync(CallTurn turn)
    {
        async Task<int> CountAsync()
        {
            var answer = await turn.CallAsync(
                turn.First,
                GrpcPaths.LeaseLeases,
                new LeaseLeasesRequest(),
                LeaseLeasesResponse.Parser
            );
            return answer.Leases.Count;
        }

        var present = await CountAsync();
        var leases = Math.Max(present, turn.Options.Keys / 4);
        await turn.GrantAsync(leases - present);
        return () =>
            turn.RepeatAsync(turn.Options.Repeats(40), clients: 1, async (_, _) =>
                Expect.Count(await CountAsync(), leases, "leases")
            );
    }

    private static async Task<MeasuredWork> PrepareTimeToLiveAsync(CallTurn turn)
    {
        var (lease, keys) = await GrantWithKeysAsync(turn);
        var request = new LeaseTimeToLiveRequest { ID = lease, Keys = true };
        return () => turn.RepeatAsync(turn.Options.Repeats(30), clients: 1, async (channel, _) =>
            {
                var answer = await turn.CallAsync(
                    channel,
                    GrpcPaths.LeaseTimeToLive,
                    request,
                    LeaseTimeToLiveResponse.Parser
                );
                Expect.Count(answer.Keys.Count, keys.Count, "keys");
            });
    }

    private static async Task<MeasuredWork> PrepareRevocationAsync(CallTurn turn)
    {
        var (lease, keys) = await GrantWithKeysAsync(turn);
        return async () =>
        {
            var request = new LeaseRevokeRequest { ID = lease };
            await turn.CallAsync(turn.First, GrpcPaths.LeaseRevoke, request, LeaseRevokeResponse.Parser);
            await turn.ExpectKeysAsync(keys, expected: 0);
            return keys.Count;
        };
    }

    private static async Task<(long Lease, KeySpace Keys)> GrantWithKeysAsync(CallTurn turn)
    {
        var leases = await turn.GrantAsync(1);
        var keys = turn.NewKeys(turn.Options.Keys / 2);
        await turn.FillAsync(keys, leases[0]);
        return (leases[0], keys);
    }
}
