using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Observes a gate's answers, and remembers the members whose logs have diverged from this member's. Such a member
/// usually fences itself and exits, so it is remembered until the gate admits it again. Thread-safe.
/// </summary>
internal sealed class DivergedPeers(IPeerGate gate, KvNode node) : IPeerGate
{
    private readonly ConcurrentDictionary<MemberId, bool> _diverged = new();

    public string BriefIntroduction => gate.BriefIntroduction;

    public bool Contains(MemberId peer) => _diverged.ContainsKey(peer);

    public string Introduce() => gate.Introduce();

    public PeerAnswer Check(MemberId from, string? introduction) => gate.Check(from, introduction);

    public async ValueTask<PeerAnswer> AdmitAsync(
        MemberId from,
        string? introduction,
        CancellationToken cancellationToken
    )
    {
        var answer = await gate.AdmitAsync(from, introduction, cancellationToken);
        Record(from, answer);
        return answer;
    }

    public void OnAnswer(MemberId peer, PeerAnswer answer)
    {
        Record(peer, answer);
        gate.OnAnswer(peer, answer);
    }

    private void Record(MemberId peer, PeerAnswer answer)
    {
        if (answer.IsOK)
            _diverged.TryRemove(peer, out _);
        else if (IsDivergence(answer) && node.Status.Members.Any(member => member.Id == peer))
            _diverged[peer] = true;
    }

    // This isn't ideal: the peer protocol has one code for an older copy and a diverged log, so only the text differs.
    private static bool IsDivergence(PeerAnswer answer) =>
        answer.Refusal == PeerRefusal.WrongDirectory
        && answer.Status.Message.Contains("have branched", StringComparison.Ordinal);
}
