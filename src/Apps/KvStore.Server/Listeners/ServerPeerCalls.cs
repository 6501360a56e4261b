using KvStore.Api;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

internal sealed class ServerPeerCalls(PeerNetwork network) : IPeerCalls
{
    public static void Handle(PeerNetwork network, PeerCalls calls)
    {
        foreach (var method in PeerCalls.Methods)
            network.Handle(method, (_, request, ended) => calls.AnswerAsync(method, request, ended));
    }

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
        MemberId to,
        string method,
        ReadOnlyMemory<byte> request,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) => await network.CallAsync(to, method, request, timeout, cancellationToken);

    public TimeSpan? ConnectedFor(MemberId member) => network.ConnectedFor(member);

    public PeerFeatures FeaturesOf(MemberId member) => network.FeaturesOf(member);
}
