using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Supervises a <see cref="SimulatedServer"/>, and checks what it does. Each call may end the process.
/// </summary>
internal interface IServerHost : IReplies<Reply>, ITraceSink
{
    /// <summary>Whether a majority would confirm that the server, which thinks so, leads.</summary>
    bool IsConfirmedLeader { get; }

    /// <summary>The archive's observer for a node that is about to open, or null.</summary>
    IChangeObserver? ObserveChanges();

    /// <summary>A process without a log has surveyed its peers, and is about to act.</summary>
    void OnEmptyDecision(StartDecision decision, IReadOnlyList<AskedPeer> peers);

    /// <summary>A process with a fenced log has surveyed its peers, and is about to act.</summary>
    void OnFencedDecision(StartDecision decision, IReadOnlyList<AskedPeer> peers);

    /// <summary>From now on, the server may vote and serve.</summary>
    void OnTakingPart();

    void OnHandshake(SimulatedServer sender, PeerRefusal answer);

    void OnFrameOfLeader(MemberId sender);

    void OnTick();

    /// <summary>The server refuses to go on. The host must end its process.</summary>
    void OnExit(string reason);
}
