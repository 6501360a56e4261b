using System.Collections.Concurrent;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>Admits the peers of a <see cref="StorelessNode"/>, and remembers them as donors. Any thread.</summary>
internal sealed class StorelessGate(StorelessNode node) : IPeerGate
{
    private static readonly PeerAnswer _unavailable = PeerAnswer.Fail(
        StatusCode.Unavailable,
        "the member's store is damaged, and it waits for the store of a peer of its own history"
    );

    private readonly ConcurrentDictionary<MemberId, bool> _admitted = new();

    public ICollection<MemberId> Donors => _admitted.Keys;

    public string BriefIntroduction { get; } = HistoryGate.Encode(node.Introduction);

    public string Introduce() => BriefIntroduction;

    public PeerAnswer Check(MemberId from, string? introduction) => _unavailable;

    /// <summary>A refusal gives no verdict, because a member without a member list must get no peer fenced.</summary>
    public ValueTask<PeerAnswer> AdmitAsync(MemberId from, string? introduction, CancellationToken cancellationToken)
    {
        if (!HistoryGate.TryDecode(from, introduction, out var peer) || node.Judge(from, peer) != PeerVerdict.Admitted)
        {
            _admitted.TryRemove(from, out _);
            return new(_unavailable);
        }

        _admitted[from] = true;
        return new(PeerAnswer.Accepted);
    }

    public void OnAnswer(MemberId peer, PeerAnswer answer)
    {
        // A peer that refuses this member also refuses to send its store, and says why.
    }
}
