using KvStore.Grpc;
using KvStore.Platform;
using KvStore.Primitives;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Api.Tests;

/// <summary>Fakes the other members with a callback. If no callback is set, they are unreachable.</summary>
internal sealed class NoPeers : IPeerCalls
{
    public Func<MemberId, string, ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>? Answer { get; set; }

    /// <summary>If set, this asynchronous callback is used instead of <see cref="Answer"/>.</summary>
    public Func<MemberId, string, CancellationToken, Task<ReadOnlyMemory<byte>>>? AnswerLater { get; set; }

    /// <summary>If set, this callback is used instead of <c>Answer</c> and <c>AnswerLater</c>.</summary>
    public Func<MemberId, string, byte[], Task<ReadOnlyMemory<byte>>>? AnswerRequest { get; set; }

    public TimeSpan? Connected { get; set; } = TimeSpan.FromHours(1);

    public PeerFeatures Features { get; set; } = PeerFeatures.All;

    public ValueTask<ReadOnlyMemory<byte>> CallAsync(
        MemberId to,
        string method,
        ReadOnlyMemory<byte> request,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) =>
        AnswerRequest is not null ? new(AnswerRequest(to, method, request.ToArray()))
        : AnswerLater is not null ? new(AnswerLater(to, method, cancellationToken))
        : Answer is null ? throw new GrpcException(StatusCode.Unavailable, "no connection")
        : ValueTask.FromResult(Answer(to, method, request));

    public TimeSpan? ConnectedFor(MemberId member) => Connected;

    public PeerFeatures FeaturesOf(MemberId member) => Features;
}
