using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Peers;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Brings back a learner that is suspended for lack of memory and no longer follows the log, so that it never sees the
/// deletions that would make room. The learner tells the leader its memory limits from time to time. The leader sends a
/// snapshot only when its keys fit these limits, because a larger one would end the learner's process.
/// </summary>
internal sealed class FittingSnapshots(IKvNode node, IPeerCalls peers, ApiOptions options)
{
    public const string Method = "state/snapshot";

    /// <summary>The time between two requests, which an operator waits at most after a compaction.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);

    private long? _askedAt;

    /// <summary>Call this with each tick while this member is suspended for lack of memory. Not thread-safe.</summary>
    public void AskIfDue()
    {
        var status = node.Status;
        if (!status.HasLeader || (_askedAt is { } at && options.Time.GetElapsedTime(at) < _interval))
            return;
        _askedAt = options.Time.GetTimestamp();
        _ = Task.Run(() => AskAsync(status));
    }

    public Reply Answer(FittingSnapshotRequest request)
    {
        var limits = new MemoryOptions
        {
            KeyBytesMax = request.KeyBytesMax,
            DeletionBytesMax = request.DeletionBytesMax,
            WholeDeletionBytesMax = request.WholeDeletionBytesMax,
        };
        if (new KeyMemory(node, limits).FitsAfterSnapshot)
            node.TryAsk(RequestId.None, new NodeRequest.SendSnapshot(new MemberId(request.MemberId)));
        return default;
    }

    private async Task AskAsync(NodeStatus status)
    {
        var request = new FittingSnapshotRequest
        {
            MemberId = status.Self.Value,
            KeyBytesMax = options.Memory.KeyBytesMax,
            DeletionBytesMax = options.Memory.DeletionBytesMax,
            WholeDeletionBytesMax = options.Memory.WholeDeletionBytesMax,
        };
        try
        {
            await peers
                .CallAsync(status.Leader, Method, request.ToByteArray(), _interval, CancellationToken.None)
                .ConfigureAwait(false);
        }
        catch (GrpcException)
        {
            // The request is repeated after the interval, perhaps to another leader.
        }
    }
}
