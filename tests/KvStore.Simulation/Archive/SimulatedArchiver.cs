using KvStore.Archive;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Archives;
using Kind = KvStore.Protocol.Archives.ChangesAnswer.Types.Kind;

namespace KvStore.Simulation;

/// <summary>
/// Runs the backup archiver in one simulated process, wired as in the real server. The node passes its store and every
/// applied entry to this observer.
/// </summary>
public sealed class SimulatedArchiver : IChangeObserver
{
    public static readonly DateTime Epoch = new(2026, 3, 1, 10, 0, 0, DateTimeKind.Utc);

    private static readonly TimeSpan _callTimeMax = TimeSpan.FromMilliseconds(20);

    private readonly SimulatedProcess _process;
    private readonly ChangeFeed _feed;
    private readonly GapJudge _gaps;
    private readonly TimeSpan _gapTimeout;

    /// <summary>
    /// For each peer that was asked for unarchived changes: the last archived index in that request, the time of the
    /// first attempt, and whether the peer lacks the next change.
    /// </summary>
    private readonly Dictionary<MemberId, (ulong End, Instant Since, bool Lacks)> _asked = [];
    private KvNode? _node;
    private Revision _revision;
    private IOrderedStore? _store;
    private bool _isWoken;

    public SimulatedArchiver(
        SimulatedProcess process,
        ArchiveOptions options,
        QueueDirectory queue,
        GapJudge gaps,
        ulong history
    )
    {
        (_process, _gaps, _gapTimeout) = (process, gaps, options.GapTimeout);
        _feed = new ChangeFeed(options, queue, () => Epoch + new TimeSpan(process.World.Now.Ticks) + ClockError)
        {
            ClusterHistory = history,
            WakeQueue = Wake,
        };
        gaps.OnStart();
    }

    /// <summary>If false, the member's commands have no timestamp, as in an earlier release.</summary>
    public bool DatesCommands { get; set; } = true;

    public long NowMicros => DatesCommands ? _feed.NowMicros : 0;

    public TimeSpan ClockError { get; set; }

    /// <summary>
    /// Until this time, the archive's uploads and maintenance hang, as if in a call to the object store.
    /// </summary>
    public Instant HangsUntil { get; set; }

    /// <summary>
    /// Carries this member's requests for changes that the archive lacks to its peers. If null, all such requests fail.
    /// </summary>
    public ArchivePeers? Peers { get; init; }

    /// <summary>
    /// If false, the member does not answer its peers' requests for unarchived changes, as in an earlier release.
    /// </summary>
    public bool AnswersQuestions { get; set; } = true;

    public Archiver? Archiver { get; private set; }

    public List<(ArchiveEvent Kind, string Detail)> Events { get; } = [];

    /// <summary>
    /// Called with a description when the archive loses changes that it should have kept. Only a damaged object store
    /// or a clone of the cluster could justify such a loss.
    /// </summary>
    public Action<string>? OnNeedlessLoss { get; init; }

    internal SimulatedProcess Process => _process;

    internal ulong ClusterHistory
    {
        get => _feed.ClusterHistory;
        set => _feed.ClusterHistory = value;
    }

    /// <summary>
    /// Called for each gap that this member leaves in the backup archive, with the last archived entry before the gap.
    /// </summary>
    internal Action<LogIndex>? OnGap { get; init; }

    private LogIndex KnownEnd => Archiver?.Health.End?.Index ?? LogIndex.Zero;

    public void Start(KvNode node, IArchiveStore store, Func<ArchiveKeys> keys)
    {
        var world = _process.World;
        var random = world.Chance.Fork();
        Archiver = new Archiver(
            new ArchivePlatform
            {
                Store = store,
                Node = node,
                Keys = keys,
                Random = random.NextUInt64,
                OnEvent = OnEvent,
                Ask = Ask,
            },
            _feed
        );
        _node = node;
        Peers?.Connect(this);
        RepeatQueue(TimeSpan.Zero);
        Repeat(Archiver.StepWriting, TimeSpan.Zero);
        Repeat(Archiver.StepUpkeep, TimeSpan.Zero);
    }

    /// <summary>
    /// Returns the member's state as text. Do not call this while the node is applying a batch of entries.
    /// </summary>
    public string State(KvNode node)
    {
        using var view = node.OpenView();
        return StateText.Of(view, _store!);
    }

    public void OnStore(IOrderedStore store, LogIndex applied, Revision current)
    {
        _revision = current;
        _gaps.OnStore(applied);
        _feed.OnStore(_store = store, applied, current);
    }

    public void OnApplied(in LogEntry entry, StoreBatch.Reader rows, Revision revision)
    {
        _gaps.OnApplied(entry.Index, rows, changes: revision > _revision);
        _revision = revision;
        _feed.OnApplied(entry, rows, revision);
    }

    public void BeforeCommit(StoreBatch batch, LogIndex applied) => _feed.BeforeCommit(batch, applied);

    public void OnForced(LogIndex committed, bool removesMembers)
    {
        _feed.OnForced(committed, removesMembers);
        if (removesMembers)
            _gaps.OnQueueHandedOver();
    }

    /// <summary>
    /// Answers a peer that asks about unarchived changes, or returns null for no answer. Checks that this member never
    /// claims to lack a change that it has.
    /// </summary>
    internal ChangesAnswer? Answer(ChangesQuestion question)
    {
        if (!AnswersQuestions)
            return null;
        try
        {
            var answer = Archiver!.Answer(question);
            if (question.Archived is null)
                return answer;
            var end = new LogIndex(question.Archived.Index);
            if (answer.Kind is Kind.Lacking or Kind.Behind && _gaps.HeldAfter(end) is { } held)
                OnNeedlessLoss?.Invoke(
                    $"member {_process.Member} answered {answer.Kind}, although it has the changes from entry {end} to {held}"
                );
            _process.World.Sometimes($"archive: a member answered {answer.Kind}");
            _process.World.Note($"member {_process.Member} archive answers {answer.Kind} after entry {end}");
            return answer;
        }
        catch (StorageException)
        {
            return null;
        }
    }

    private void Ask(PeerQuestion asked)
    {
        // The last archived index is set only if the peer is asked to send the changes after that index.
        var end = asked.Question.Archived?.Index;
        if (end is not null && (!_asked.TryGetValue(asked.To, out var known) || known.End != end))
            _asked[asked.To] = (end.Value, _process.World.Now, Lacks: false);
        if (Peers is null)
        {
            asked.End(null);
            return;
        }

        Peers.Send(this, asked, answer =>
        {
            if (answer is not null && end is not null && _asked[asked.To] is var state && state.End == end)
                _asked[asked.To] = state with { Lacks = state.Lacks || answer.Kind is Kind.Lacking or Kind.Distrusted };
            asked.End(answer);
        });
    }

    /// <summary>
    /// Checks AR-9: a member may leave a gap in the archive only after it has asked every peer for the next change.
    /// Each peer must have answered that it lacks the change, or have failed to supply it until the timeout.
    /// </summary>
    private void CheckPeersWereAsked(string gap)
    {
        // Accept a wait that is slightly shorter than the timeout: the member's clock may run fast, and the member may
        // count some time from before its first request.
        var patience = (_gapTimeout * 0.9) - TimeSpan.FromSeconds(0.5);
        foreach (var member in _node!.Status.Members.Where(member => member.Id != _node.Status.Self))
        {
            var wasAsked = _asked.TryGetValue(member.Id, out var asked) && asked.End == KnownEnd.Value;
            if (wasAsked && asked.Lacks)
                continue;
            if (wasAsked && _process.World.Now - asked.Since >= patience)
                _process.World.Sometimes("archive: a gap after a member was asked in vain");
            else
                OnNeedlessLoss?.Invoke(
                    $"member {_process.Member} left a gap {gap}, although member {member.Id} may have the changes"
                );
        }
    }

    private void OnEvent(ArchiveEvent kind, string detail)
    {
        if (kind == ArchiveEvent.Gap)
        {
            CheckPeersWereAsked(detail);
            OnGap?.Invoke(KnownEnd);
        }

        if (kind == ArchiveEvent.Gap && (Archiver!.Health.End is null || !_gaps.Excuses(KnownEnd)))
            OnNeedlessLoss?.Invoke($"member {_process.Member} left a gap {detail}, although it had all changes");
        if (kind == ArchiveEvent.Branched)
            OnNeedlessLoss?.Invoke($"member {_process.Member} took its own cluster for a copy, and went {detail}");
        Events.Add((kind, detail));
        _process.World.Sometimes(
            kind == ArchiveEvent.BeganWriting ? $"archive: writes because {detail}" : $"archive: {kind}"
        );
        _process.World.Note($"member {_process.Member} archive {kind} {detail}");
    }

    private void RepeatQueue(TimeSpan pause) => _process.After(pause, () => RepeatQueue(StepQueue()));

    private void Wake()
    {
        if (_isWoken)
            return;
        _isWoken = true;
        _process.After(_process.World.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(1)), () => StepQueue());
    }

    private TimeSpan StepQueue()
    {
        _isWoken = false;
        _gaps.KnownEnd = KnownEnd;
        var pause = Archiver!.StepQueue();
        var hasFailed = Archiver.Health.Problem?.StartsWith("cannot keep changes", StringComparison.Ordinal) == true;
        if (hasFailed)
            _process.World.Sometimes("archive: the queue's disk failed");
        _gaps.OnQueueStep(hasFailed);
        return pause;
    }

    private void Repeat(Func<TimeSpan> step, TimeSpan pause) =>
        _process.After(pause + _process.World.Between(TimeSpan.Zero, _callTimeMax), () =>
            Repeat(step, _process.World.Now < HangsUntil ? _callTimeMax : step())
        );
}
