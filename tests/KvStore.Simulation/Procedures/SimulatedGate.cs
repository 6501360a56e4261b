using Google.Protobuf;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;

namespace KvStore.Simulation;

/// <summary>
/// Decides which peers one simulated process admits. It connects <see cref="Acquaintances"/>, which verifies the
/// identity of peers, to the identity file and the transport. This is the single-threaded counterpart of the server's
/// HistoryGate.
/// </summary>
internal sealed class SimulatedGate
{
    // This limit, and the save and propose intervals below, have the same values as in the real server.
    private const int ElectionTimeoutsMax = 3;
    private static readonly TimeSpan _saveInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _proposeInterval = TimeSpan.FromSeconds(1);

    private readonly IdentityFile _file;
    private readonly KvNode _node;
    private readonly Prng _prng;
    private readonly TimeSpan _electionMax;
    private readonly Acquaintances _known;
    private long _saved;
    private Instant _saveDue;
    private Instant _proposeDue;

    public SimulatedGate(IFileSystem disk, NodeOptions options, KvNode node, Prng prng)
    {
        (_node, _prng) = (node, prng);
        _file = new IdentityFile(disk, options);
        _electionMax = ElectionTimeoutsMax * options.ElectionTimeout;
        var stored = node.Opened.IsNew ? null : _file.Read();
        _known = new Acquaintances(stored, node.Opened, prng) { HasKeys = node.Applied.RetainedBytes > 0 };
        if (!_known.ToStore().Equals(stored))
            _file.Write(_known.ToStore());
    }

    public ulong History => _known.History;

    /// <summary>The reason why the real server would exit now, or null if it would keep running.</summary>
    public string? ReasonToExit =>
        _known.RemovalOf(_node.Status) != Removal.None ? "it was removed" : _known.Fence?.Reason;

    /// <summary>False if the server would refuse even serializable reads.</summary>
    public bool Serves =>
        !_known.IsOutvoted(_node.Status) && !_known.IsLeftBehind(_node.Status, _node.Now, _electionMax);

    public MemberReport Report() => _known.Report(_node.Status);

    public Introduction Introduce() => _known.Introduce(_node.Status);

    /// <summary>
    /// Decides whether to accept a peer's stream. <paramref name="isDismissed"/> is true if the node has told its
    /// transport to drop that peer.
    /// </summary>
    public PeerRefusal Admit(Handshake handshake, bool isDismissed)
    {
        var status = _node.Status;
        if (handshake.Cluster != status.Cluster)
            return PeerRefusal.OtherCluster;
        if (handshake.To != status.Self)
            return PeerRefusal.OtherMember;
        if (_known.Fence is not null)
            return PeerRefusal.Other;
        var verdict = _known.Meet(handshake.From, handshake.Introduction, status);
        HaltIfFenced();
        if (verdict != PeerVerdict.Admitted)
            return Acquaintances.RefusalFor(verdict);
        if (!TrySaveUpTo(_known.NeededFor(handshake.From)))
            return PeerRefusal.Other;
        var isLeaving = handshake.From != status.Leader && status.RemovedMembers.Contains(handshake.From);
        return isDismissed || isLeaving ? PeerRefusal.Removed : PeerRefusal.None;
    }

    /// <summary>
    /// Handles a peer's answer to a handshake. The introduction (what the peer knows of the members' data directories)
    /// is set only if the peer refuses this member's directory.
    /// </summary>
    public void OnAnswer(MemberId peer, PeerRefusal refusal, Introduction? introduction)
    {
        _known.OnAnswer(peer, refusal);
        if (introduction is not null)
            _known.JudgeAndFence(peer, introduction, _node.Status);
        HaltIfFenced();
    }

    public void OnTick(Instant now)
    {
        _known.Update(_node.Status);
        _known.HasKeys = _node.Applied.RetainedBytes > 0;
        HaltIfFenced();
        if (now >= _saveDue || _known.LastUrgentChange > _saved)
        {
            _saveDue = now + _saveInterval;
            TrySaveUpTo(_known.Changes);
        }

        if (now < _proposeDue || !_known.MayProposeHistory(_node.Status))
            return;
        _proposeDue = now + _proposeInterval;
        var command = new Command { MemberAttributes = new MemberAttributes { History = Acquaintances.NewId(_prng) } };
        _node.TryPropose(RequestId.None, command.ToByteArray());
    }

    /// <summary>
    /// If the node's data directory was found to be wrong, halts the node and writes that verdict (the fence) to disk.
    /// If the write fails, the process counts as crashed, not as refused.
    /// </summary>
    private void HaltIfFenced()
    {
        if (_known.Fence is null || _node.IsHalted)
            return;
        _node.Halt();
        _file.Write(_known.ToStore());
    }

    private bool TrySaveUpTo(long changes)
    {
        if (_saved >= changes)
            return true;
        try
        {
            _file.Write(_known.ToStore());
        }
        catch (StorageException)
        {
            return false;
        }

        _saved = _known.Changes;
        return true;
    }
}

/// <summary>What a member sends when it opens a stream or probes a peer.</summary>
internal sealed record Handshake(ClusterId Cluster, MemberId From, MemberId To, Introduction Introduction);
