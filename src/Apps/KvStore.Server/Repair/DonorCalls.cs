using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;

namespace KvStore.Server;

/// <summary>The peer call with which a <see cref="StoreFetch"/> asks its <see cref="Donor"/>, on both sides.</summary>
internal static class DonorCalls
{
    private const string SendMethod = "send-store";

    /// <summary>The donor answers the call at once, and sends its store afterwards.</summary>
    private static readonly TimeSpan _callTimeout = TimeSpan.FromSeconds(10);

    public static void AnswerPeers(RunningMember member)
    {
        var donor = new Donor(member.Node);
        member.Peers.Network.Handle(SendMethod, (from, _, _) =>
            donor.TrySend(from) is { } refusal
                ? throw new GrpcException(StatusCode.FailedPrecondition, refusal)
                : ValueTask.FromResult(ReadOnlyMemory<byte>.Empty)
        );
    }

    /// <summary>Lets the fetch fail unless its donor accepts.</summary>
    public static async Task AskAsync(StoreFetch fetch, PeerNetwork network, CancellationToken stopping)
    {
        try
        {
            await network.CallAsync(fetch.Donor, SendMethod, default, _callTimeout, stopping);
        }
        catch (GrpcException refused)
        {
            fetch.Fail(refused.Status.Message);
        }
    }
}
