using KvStore.Api;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>The peer call with which a <see cref="StoreRepair"/> asks its donor for a store, on both sides.</summary>
internal static class StoreFetch
{
    private const string SendMethod = "send-store";

    /// <summary>The donor answers the call at once, and sends its store afterwards.</summary>
    private static readonly TimeSpan _callTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _stagePoll = TimeSpan.FromMilliseconds(100);

    /// <summary>Lets peers request this member's store. That needs no leader.</summary>
    public static void AnswerPeers(RunningMember member) => member.Peers.Network.Handle(SendMethod, (from, _, _) =>
        {
            var node = member.Node;
            if (RefusalOf(node, member.Services.Digests) is { } refusal)
                throw new GrpcException(StatusCode.FailedPrecondition, refusal);
            if (!node.TryAsk(RequestId.None, new NodeRequest.SendStore(from, node.Status.Term)))
                throw new GrpcException(StatusCode.Unavailable, "it is too busy");
            return ValueTask.FromResult(ReadOnlyMemory<byte>.Empty);
        });

    /// <summary>Returns true when the store is received, and false when the repair has failed.</summary>
    public static async Task<bool> TryAsync(
        StoreRepair repair,
        IRepairTarget target,
        PeerNetwork network,
        CancellationToken stopping
    )
    {
        target.Expect(repair);
        using var poll = new PeriodicTimer(_stagePoll);
        // A repair that cannot begin, as on a full disk, usually fails at once. The donor then need not copy its store.
        await poll.WaitForNextTickAsync(stopping);
        try
        {
            if (repair.IsUnderWay)
                await network.CallAsync(repair.Donor, SendMethod, default, _callTimeout, stopping);
        }
        catch (GrpcException refused)
        {
            repair.GiveUp(refused.Status.Message);
        }

        // The wait needs no timeout, because a transfer that does not begin or that stalls fails by itself.
        while (repair.IsUnderWay)
            await poll.WaitForNextTickAsync(stopping);
        return repair.Stage == RepairStage.Received;
    }

    private static string? RefusalOf(KvNode node, DigestCheck digests)
    {
        if (node.IsHalted)
            return "it is fenced";
        if (node.Damage is not null)
            return "its store is damaged, too";
        var status = node.Status;
        var isSuspected = status.Suspension is { HasOtherData: true } || node.Applied.IsSuspected(status.Self);
        // A copy of data that differs could give that data a majority.
        return isSuspected || digests.LacksMajority ? "its data may be wrong" : null;
    }
}
