using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>Asks a peer for its digest of what it applied (ADR 0078). A member without a store can ask, too.</summary>
public static class DigestCall
{
    /// <summary>A peer answers from its memory.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    /// <summary>Empty if the peer has no digest, or does not answer.</summary>
    public static async Task<IReadOnlyList<DigestPoint>> AskAsync(
        IPeerCalls peers,
        MemberId peer,
        CancellationToken stopping
    )
    {
        if (peers.ConnectedFor(peer) is null)
            return [];
        try
        {
            var body = await peers
                .CallAsync(peer, StateAnswers.DigestMethod, default, _timeout, stopping)
                .ConfigureAwait(false);
            var checksums = StateDigest.Parser.ParseFrom(body.Span).Checksums;
            return [.. checksums.Select(static point => new DigestPoint(new LogIndex(point.Key), point.Value))];
        }
        catch (Exception silent)
            when (silent is GrpcException or InvalidProtocolBufferException or OperationCanceledException)
        {
            return [];
        }
    }
}
