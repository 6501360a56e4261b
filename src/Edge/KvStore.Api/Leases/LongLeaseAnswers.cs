using System.Diagnostics.CodeAnalysis;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Lists of all leases, and of the keys of a lease. The Apply lane builds them whole. So long ones are asked for one at a time, and only
/// while the budget for answers has room.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore whose wait handle is not used holds nothing.")]
internal sealed class LongLeaseAnswers(IKvNode node, ApiOptions options)
{
    /// <summary>A list of so many IDs has about 32 KiB, below which answers are not counted.</summary>
    private const int ShortLeasesMax = 2_500;

    /// <summary>The memory of a lease with about 600 short keys.</summary>
    private const int ShortLeaseBytesMax = 64 << 10;

    private readonly SemaphoreSlim _turn = new(1);

    public ValueTask<Reply> OfLeasesAsync(GrpcCall call, Func<ValueTask<Reply>> ask) =>
        node.Applied.Leases > ShortLeasesMax ? InTurnAsync(call, ask) : ask();

    public ValueTask<Reply> OfLeaseAsync(GrpcCall call, bool withKeys, Func<ValueTask<Reply>> ask) =>
        withKeys && node.Applied.LargestLeaseBytes > ShortLeaseBytesMax ? InTurnAsync(call, ask) : ask();

    private async ValueTask<Reply> InTurnAsync(GrpcCall call, Func<ValueTask<Reply>> ask)
    {
        if (!await _turn.WaitAsync(options.RequestTimeout, call.CancellationToken).ConfigureAwait(false))
            return new Reply { Error = EtcdErrors.TooManyRequests };
        try
        {
            if (!await call.UntilCommandFitsAsync(options.RequestTimeout).ConfigureAwait(false))
                return new Reply { Error = EtcdErrors.TooManyRequests };
            var reply = await ask().ConfigureAwait(false);
            call.HoldCommandAnswer(reply.Body.Length);
            return reply;
        }
        finally
        {
            _turn.Release();
        }
    }
}
