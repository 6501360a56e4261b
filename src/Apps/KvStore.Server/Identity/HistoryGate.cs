using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Identities;
using KvStore.Protocol.Starts;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Rejects connections from peers that have lost data or belong to another history (a separate bootstrap or restore of
/// the cluster), by the rules of <see cref="Acquaintances"/>. A separate thread stores the IDs learned from peers. A
/// connecting peer waits only until the ID of its data directory and the ID of the history are stored. Thread-safe.
/// </summary>
internal sealed class HistoryGate : IPeerGate
{
    /// <summary>
    /// The election timeouts after which a cluster that works has a leader again. An election takes up to two.
    /// </summary>
    private const int ElectionTimeoutsMax = 3;

    /// <summary>
    /// How often the peers' applied indexes are stored. On a busy cluster, each probe brings new ones.
    /// </summary>
    private static readonly TimeSpan _saveInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How often the ID of the cluster's history (its life since the last bootstrap or restore) is proposed again,
    /// because a leader change may lose the proposal.
    /// </summary>
    private static readonly TimeSpan _proposeInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly IdentityFile _file;
    private readonly KvNode _node;
    private readonly TimeSpan _electionMax;
    private readonly ILogger _logger;
    private readonly Prng _prng = new(Entropy.NextSeed());
    private readonly Acquaintances _known;
    private Task<bool> _saving = Task.FromResult(true);

    // The values of Acquaintances.Changes in the last successful write, and in the last write that began.
    private long _saved;
    private long _attempted;
    private (ulong History, string? Text) _brief;
    private Instant _saveDue;
    private Instant _proposeDue;
    private volatile Fence? _fence;

    /// <summary>Reads the identity file, and rewrites it if this start changes it.</summary>
    /// <exception cref="StorageException">The file is damaged or cannot be written.</exception>
    public HistoryGate(IdentityFile file, OpenedData opened, KvNode node, TimeSpan electionTimeout, ILogger logger)
    {
        _file = file;
        _node = node;
        _electionMax = ElectionTimeoutsMax * electionTimeout;
        Rivals = new RivalMembers(logger, TimeProvider.System);
        _logger = logger;
        var stored = opened.IsNew ? null : file.Read();
        _known = new Acquaintances(stored, opened, _prng) { HasKeys = node.Applied.RetainedBytes > 0 };
        if (!_known.ToStore().Equals(stored))
            file.Write(_known.ToStore());
    }

    /// <summary>
    /// Why this member must stop. Set only when the fence is on disk, or the attempt to store it has failed.
    /// </summary>
    public Fence? Fence => _fence;

    public RivalMembers Rivals { get; }

    /// <summary>The result of <see cref="Acquaintances.RemovalOf"/> at the last tick or connection.</summary>
    public Removal Removal { get; private set; }

    /// <summary>The value of <see cref="Acquaintances.History"/> at the last tick.</summary>
    public ulong History { get; private set; }

    /// <summary>
    /// True if this member has no leader, and the cluster seems to go on without it: too many voters come from another
    /// bootstrap or restore or refuse its data, or a member has gone on alone. Also true if this member is fenced. It
    /// must then not serve its data as the cluster's.
    /// </summary>
    public bool IsOutvoted
    {
        get
        {
            if (_node.IsHalted)
                return true;
            var status = _node.Status;
            if (status.HasLeader)
                return false;
            lock (_lock)
                return _known.IsOutvoted(status) || _known.IsLeftBehind(status, _node.Now, _electionMax);
        }
    }

    public string BriefIntroduction
    {
        get
        {
            lock (_lock)
            {
                if (_brief.Text is null || _brief.History != _known.History)
                    _brief = (_known.History, Encode(_known.IntroduceBriefly()));
                return _brief.Text;
            }
        }
    }

    /// <inheritdoc cref="Acquaintances.Report"/>
    public MemberReport Report(NodeStatus status)
    {
        lock (_lock)
            return _known.Report(status);
    }

    public string Introduce() => IntroduceWithState(isBrief: false);

    public PeerAnswer Check(MemberId from, string? introduction)
    {
        if (!TryDecode(from, introduction, out var peer))
            return Invalid;
        lock (_lock)
            return Answer(_known.Judge(from, peer, _node.Status), from, peer);
    }

    public async ValueTask<PeerAnswer> AdmitAsync(
        MemberId from,
        string? introduction,
        CancellationToken cancellationToken
    )
    {
        if (!TryDecode(from, introduction, out var peer))
            return Invalid;
        PeerAnswer answer;
        long needed;
        lock (_lock)
        {
            answer = _known.Fence is { } fence
                ? PeerAnswer.Refuse(PeerRefusal.Other, fence.Reason)
                : Answer(_known.Meet(from, peer, _node.Status), from, peer);
            needed = _known.NeededFor(from);
            ActOnChanges();
        }

        if (answer.Refusal == PeerRefusal.WrongDirectory)
            return answer with { Introduction = Introduce() };
        if (IsOfRival(answer.Refusal))
        {
            Rivals.OnHeard(from, peer);
            return answer with { Introduction = IntroduceWithState(isBrief: true) };
        }

        // Store the ID of the peer's data directory before admitting the peer. Otherwise this member could count its
        // vote, crash, and forget which directory had voted.
        if (answer.IsOK && !await TrySaveAsync(needed, cancellationToken))
            return PeerAnswer.Fail(StatusCode.Unavailable, $"cannot write {_file.Path}");
        return answer;
    }

    /// <summary>
    /// Stores this member's removal as a fence. False if only peers of older releases report the removal, because such
    /// a peer also says "removed" after it was forced into a new cluster.
    /// </summary>
    public async Task<bool> TryFenceAsRemovedAsync()
    {
        long changes;
        lock (_lock)
        {
            if (!_known.TryFenceAsRemoved(_node.Status))
                return false;
            changes = _known.Changes;
        }

        await TrySaveAsync(changes, CancellationToken.None);
        return true;
    }

    /// <inheritdoc/>
    /// <remarks>
    /// If no peer can connect to this member, these answers are its only way to learn that the peers reject its data.
    /// </remarks>
    public void OnAnswer(MemberId peer, PeerAnswer answer)
    {
        var introduction = TryDecode(peer, answer.Introduction, out var decoded) ? decoded : null;
        lock (_lock)
        {
            _known.OnAnswer(peer, answer.Refusal);
            if (answer.Refusal == PeerRefusal.WrongDirectory && introduction is not null)
                _known.JudgeAndFence(peer, introduction, _node.Status);
            ActOnChanges();
        }

        // A peer of an older release also refuses this member as "removed" if that peer was recovered or forced into a
        // new cluster without it. If this member has a leader and knows of no removal, assume that this happened.
        var isWorking = _node.Status.HasLeader && Removal == Removal.None;
        var isOfOlderRival = answer.Refusal == PeerRefusal.RemovedOrLeftBehind && isWorking;
        if (IsOfRival(answer.Refusal) || isOfOlderRival)
            Rivals.OnHeard(peer, introduction);
    }

    /// <summary>
    /// Call this once per tick. Returns a command to propose if this founding or restore of the cluster has no ID yet.
    /// Never waits for the disk.
    /// </summary>
    public byte[]? OnTick(Instant now)
    {
        var status = _node.Status;
        var historyBefore = History;
        bool proposes;
        lock (_lock)
        {
            _known.Update(status);
            _known.HasKeys = _node.Applied.RetainedBytes > 0;
            ActOnChanges();
            proposes = now >= _proposeDue && _known.MayProposeHistory(status);
            History = _known.History;
        }

        if (History != historyBefore)
            _logger.Info("the cluster's history has an ID", ("history-id", $"{History:x}"));
        if (!proposes)
            return null;
        _proposeDue = now + _proposeInterval;
        var proposed = new MemberAttributes { History = Acquaintances.NewId(_prng) };
        return new Command { MemberAttributes = proposed }.ToByteArray();
    }

    private static PeerAnswer Invalid =>
        PeerAnswer.Fail(StatusCode.InvalidArgument, "the peer's introduction is invalid");

    /// <summary>
    /// Publishes a removal, halts a fenced node, and begins to store the changes if they are urgent or due. If an
    /// earlier write is in progress, a later tick stores them. The caller holds the lock.
    /// </summary>
    private void ActOnChanges()
    {
        Removal = _known.RemovalOf(_node.Status);
        if (_known.Fence is not null)
            _node.Halt();
        if (_known.LastUrgentChange > _attempted || _node.Now >= _saveDue)
            _ = SaveUpTo(_known.Changes);
    }

    private async ValueTask<bool> TrySaveAsync(long changes, CancellationToken cancellationToken)
    {
        while (SaveUpTo(changes) is { } saving)
        {
            if (!await saving.WaitAsync(cancellationToken))
                return false;
        }

        return true;
    }

    /// <summary>
    /// Saves the identity file up to change number <paramref name="changes"/>; null if it is already saved that far.
    /// Otherwise returns a new write, or the write in progress, which may not include that change.
    /// </summary>
    private Task<bool>? SaveUpTo(long changes)
    {
        lock (_lock)
        {
            if (_saved >= changes)
                return null;
            if (_saving.IsCompleted)
                _saving = Task.Factory.StartNew(
                    Save,
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning,
                    TaskScheduler.Default
                );
            return _saving;
        }
    }

    /// <summary>
    /// Writes the identity file. Unlike for the log, a failure can be retried, because each attempt writes a whole new
    /// file.
    /// </summary>
    private bool Save()
    {
        Introduction known;
        lock (_lock)
        {
            known = _known.ToStore();
            _attempted = _known.Changes;
            _saveDue = _node.Now + _saveInterval;
        }
        try
        {
            _file.Write(known);
        }
        catch (StorageException failed)
        {
            var message = known.Fence is null
                ? "cannot store the IDs of the other members; new members cannot connect"
                : "cannot store the fence; keep this member stopped, because its next start will not know of it";
            _logger.Warn(message, ("error", failed.Message));
            return false;
        }
        finally
        {
            _fence = known.Fence;
        }

        lock (_lock)
            _saved = _attempted;
        return true;
    }

    private static bool IsOfRival(PeerRefusal refusal) => refusal is PeerRefusal.LeftBehind or PeerRefusal.OtherHistory;

    private PeerAnswer Answer(PeerVerdict verdict, MemberId from, Introduction? peer)
    {
        PeerAnswer Refuse(string text) => PeerAnswer.Refuse(Acquaintances.RefusalFor(verdict), text);

        var self = _node.Status.Self;
        return verdict switch
        {
            PeerVerdict.Admitted => PeerAnswer.Accepted,
            PeerVerdict.NotYet => PeerAnswer.Fail(
                StatusCode.Unavailable,
                $"one of the members {from} and {self} does not know yet that the other was added"
            ),
            PeerVerdict.DirectoryIsNew => Refuse(RefusalTexts.DirectoryIsNew(from)),
            PeerVerdict.DirectoryIsOld => Refuse(RefusalTexts.DirectoryIsOld(from)),
            PeerVerdict.OwnDirectoryIsNew => Refuse(RefusalTexts.DirectoryIsNew(self)),
            PeerVerdict.OwnDirectoryIsOld => Refuse(RefusalTexts.DirectoryIsOld(self)),
            PeerVerdict.Branched => Refuse(
                $"the logs of members {from} and {self} have branched, because a majority has run on older copies of its data "
                    + "directories. Keep the data of both, since each may have writes that the other lacks. Replace the member whose "
                    + "data you do not want; if that leaves no majority, stop all, and run \"kvctl member recover\" for the other"
            ),
            PeerVerdict.LeftBehind => Refuse(
                $"{RefusalTexts.OtherHistory}: member {self} was recovered or forced into a new cluster without member {from}, "
                    + "which may have later writes; stop the one whose data you do not want"
            ),
            _ => Refuse(
                $"{RefusalTexts.OtherHistory}: member {from} has {Describe(peer)}, member {self} has {Describe(_known.IntroduceBriefly())}; "
                    + "they were not founded or restored together, so stop the one whose data you do not want"
            ),
        };
    }

    private static string Describe(Introduction? member)
    {
        if (member is null)
            return "an older release";
        var history = member.History == 0 ? "no history ID yet" : $"history {member.History:x}";
        if (member.RestoredAt == 0)
            return history;
        return history + FormattableString.Invariant($" (restored at revision {member.RestoredAt})");
    }

    private string IntroduceWithState(bool isBrief)
    {
        Introduction own;
        lock (_lock)
            own = isBrief ? _known.IntroduceBriefly() : _known.Introduce(_node.Status);
        using var view = _node.OpenView();
        own.Revision = view.Current.Value;
        own.HasLeader = _node.Status.HasLeader;
        return Encode(own);
    }

    private static string Encode(Introduction introduction) => Convert.ToBase64String(introduction.ToByteArray());

    private static bool TryDecode(MemberId from, string? text, out Introduction? peer)
    {
        try
        {
            peer = text is null ? null : Introduction.Parser.ParseFrom(Convert.FromBase64String(text));
            return peer is null || (peer.Member == from.Value && peer.Directory != 0);
        }
        catch (Exception invalid) when (invalid is FormatException or InvalidProtocolBufferException)
        {
            peer = null;
            return false;
        }
    }
}
