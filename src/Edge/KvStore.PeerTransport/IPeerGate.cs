using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>
/// Decides which peers this member listens to, after the transport has checked their IDs. Members send each other an
/// introduction, which the transport does not read. Any thread.
/// </summary>
public interface IPeerGate
{
    /// <summary>What this member tells a peer's admission check with each call, in printable ASCII.</summary>
    string BriefIntroduction { get; }

    /// <summary>
    /// What this member tells a peer's admission check with each stream or probe, in printable ASCII.
    /// </summary>
    string Introduce();

    /// <summary>OK if a call may be answered. Never waits.</summary>
    PeerAnswer Check(MemberId from, string? introduction);

    /// <summary>OK if a stream or a probe is accepted. May wait for the disk.</summary>
    ValueTask<PeerAnswer> AdmitAsync(MemberId from, string? introduction, CancellationToken cancellationToken);

    /// <summary>Called each time that a peer accepts or refuses a stream of this member. Never waits.</summary>
    void OnAnswer(MemberId peer, PeerAnswer answer);
}
