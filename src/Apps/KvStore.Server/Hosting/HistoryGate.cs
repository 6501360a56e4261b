using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Identities;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Rejects connections from peers that have lost data or belong to another history (a separate bootstrap or restore of
/// the cluster), by the rules of <see cref="Acquaintances"/>. A separate thread stores the IDs learned from peers. A
/// connecting peer waits only until the ID of its data directory and the ID of the history are stored. Thread-safe.
/// </summary>
internal sealed class HistoryGate : IPeerGate
{
    private const string Mismatch = "history mismatch";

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
    private readonly Func<NodeStatus> _status;
    private readonly ILogger _logger;
    private readonly Prng _prng;
    private readonly Acquaintances _known;
    private Task<bool> _saving = Task.FromResult(true);
    private long _saved;
    private ulong _loggedHistory;
    private (ulong History, string? Text) _brief;
    private Instant _saveDue;
    private Instant _proposeDue;
    private volatile string? _ownFault;

    /// <summary>Reads the identity file, and rewrites it if this start changes it.</summary>
    /// <exception cref="StorageException">The file is damaged or cannot be written.</exception>
    public HistoryGate(IdentityFile file, OpenedData opened, Func<NodeStatus> status, Prng prng, ILogger logger)
    {
        _file = file;
        _status = status;
        _prng = prng;
        _logger = logger;
        var stored = opened.IsNew ? null : file.Read();
        _known = new Acquaintances(stored, opened, prng);
        if (!_known.ToStore().Equals(stored))
            file.Write(_known.ToStore());
    }

    /// <summary>
    /// Why this member must stop, once a peer has shown that this member has the wrong data directory.
    /// </summary>
    public string? OwnFault => _ownFault;

    /// <inheritdoc cref="Acquaintances.History"/>
    public ulong History
    {
        get
        {
            lock (_lock)
                return _known.History;
        }
    }

    /// <summary>
    /// True if so many voters come from another bootstrap or restore of the cluster that this member can get no leader.
    /// The member must then not serve its data as the cluster's.
    /// </summary>
    public bool IsOutvoted
    {
        get
        {
            var status = _status();
            if (status.HasLeader)
                return false;
            lock (_lock)
                return _known.IsOutvoted(status);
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

    public string Introduce()
    {
        lock (_lock)
            return Encode(_known.Introduce(_status()));
    }

    public GrpcStatus Check(MemberId from, string? introduction)
    {
        if (!TryDecode(from, introduction, out var peer))
            return Invalid;
        lock (_lock)
            return Answer(_known.Judge(from, peer, _status()), from, peer);
    }

    public async ValueTask<GrpcStatus> AdmitAsync(
        MemberId from,
        string? introduction,
        CancellationToken cancellationToken
    )
    {
        if (!TryDecode(from, introduction, out var peer))
            return Invalid;
        GrpcStatus answer;
        long needed;
        long learned;
        lock (_lock)
        {
            var before = _known.LastNewId;
            answer = _ownFault is { } fault ? Refuse(fault) : Answer(_known.Meet(from, peer, _status()), from, peer);
            needed = _known.NeededFor(from);
            learned = _known.LastNewId > before ? _known.LastNewId : 0;
        }

        if (learned > needed)
            _ = SaveUpTo(learned);
        // Store the ID of the peer's data directory before admitting the peer. Otherwise this member could count its
        // vote, crash, and forget which directory had voted.
        while (answer.IsOK && SaveUpTo(needed) is { } saving)
        {
            if (!await saving.WaitAsync(cancellationToken))
                return new GrpcStatus(StatusCode.Unavailable, $"cannot write {_file.Path}");
        }

        return answer;
    }

    /// <summary>Call this when a peer has accepted or refused a stream from this member.</summary>
    /// <remarks>
    /// If no peer can connect to this member, these answers are its only way to learn that the peers reject its data.
    /// </remarks>
    public void OnAnswer(MemberId peer, GrpcStatus answer)
    {
        var self = _status().Self;
        var refusesData =
            PeerHandshake.IsFromOtherCluster(answer)
            || answer == Refuse(IsNew(self))
            || answer == Refuse(IsOld(self))
            || answer.Message.StartsWith(Mismatch, StringComparison.Ordinal);
        lock (_lock)
            _known.OnAnswer(peer, refusesData);
    }

    /// <summary>
    /// Call this once per tick. Returns a command to propose if this founding or restore of the cluster has no ID yet.
    /// Never waits for the disk.
    /// </summary>
    public byte[]? OnTick(Instant now)
    {
        var status = _status();
        long unsaved = 0;
        ulong learned = 0;
        MemberAttributes? proposed = null;
        lock (_lock)
        {
            _known.Update(status);
            if (_known.History != _loggedHistory)
            {
                learned = _known.History;
                _loggedHistory = learned;
            }

            if (_known.Changes > _saved && (now >= _saveDue || learned != 0))
            {
                unsaved = _known.Changes;
                _saveDue = now + _saveInterval;
            }

            if (now >= _proposeDue && _known.MayProposeHistory(status))
            {
                proposed = new MemberAttributes { History = Acquaintances.NewId(_prng) };
                _proposeDue = now + _proposeInterval;
            }
        }

        if (learned != 0)
            _logger.Info("the cluster's history has an ID", ("history-id", $"{learned:x}"));
        _ = SaveUpTo(unsaved);
        return proposed is null ? null : new Command { MemberAttributes = proposed }.ToByteArray();
    }

    private static GrpcStatus Invalid => new(StatusCode.InvalidArgument, "the peer's introduction is invalid");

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
        long changes;
        lock (_lock)
        {
            known = _known.ToStore();
            changes = _known.Changes;
        }
        try
        {
            _file.Write(known);
        }
        catch (StorageException failed)
        {
            _logger.Warn(
                "cannot store the IDs of the other members; new members cannot connect",
                ("error", failed.Message)
            );
            return false;
        }

        lock (_lock)
            _saved = changes;
        return true;
    }

    private GrpcStatus Answer(PeerVerdict verdict, MemberId from, Introduction? peer) =>
        verdict switch
        {
            PeerVerdict.Admitted => GrpcStatus.OK,
            PeerVerdict.NotYet => new GrpcStatus(
                StatusCode.Unavailable,
                $"member {from} does not know yet that member {_status().Self} was added"
            ),
            PeerVerdict.Removed => new GrpcStatus(StatusCode.PermissionDenied, PeerHandshake.RemovedText),
            PeerVerdict.DirectoryIsNew => Refuse(IsNew(from)),
            PeerVerdict.DirectoryIsOld => Refuse(IsOld(from)),
            PeerVerdict.OwnDirectoryIsNew => RefuseOwnDirectory(IsNew(_status().Self)),
            PeerVerdict.OwnDirectoryIsOld => RefuseOwnDirectory(IsOld(_status().Self)),
            _ => Refuse(
                $"{Mismatch}: member {from} has {Describe(peer)}, member {_status().Self} has {Describe(_known.IntroduceBriefly())}; "
                    + "they were not founded or restored together, so stop the one whose data you do not want"
            ),
        };

    private GrpcStatus RefuseOwnDirectory(string fault)
    {
        _ownFault = fault;
        return Refuse(fault);
    }

    private static string IsNew(MemberId member) =>
        $"member {member} has already been bootstrapped with another data directory: put that one back (is its disk mounted?), or {Remedies.Rejoin}";

    private static string IsOld(MemberId member) =>
        $"the data directory of member {member} is an older copy that lacks acknowledged entries: put the newest one back, or {Remedies.Rejoin}";

    private static string Describe(Introduction? member)
    {
        if (member is null)
            return "an older release";
        var history = member.History == 0 ? "no history ID yet" : $"history {member.History:x}";
        if (member.RestoredAt == 0)
            return history;
        return history + FormattableString.Invariant($" (restored at revision {member.RestoredAt})");
    }

    private static GrpcStatus Refuse(string reason) => new(StatusCode.FailedPrecondition, reason);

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
