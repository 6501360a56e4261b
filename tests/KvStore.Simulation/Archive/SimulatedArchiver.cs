using KvStore.Archive;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Archives;
using Kind = KvStore.Protocol.Archives.ChangesAnswer.Types.Kind;

namespace KvStore.Simulation;

/// <summary>
/// The archive of one process, as the server sets it up. It is the node's observer, and so knows the node's store.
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
    /// For each member that was asked for changes: the archive's end in the question, the time of the first attempt,
    /// and whether the member lacks the next change.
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

    /// <summary>Until this time, the archive's writer and upkeep hang in a call to the store.</summary>
    public Instant HangsUntil { get; set; }

    /// <summary>The connection to the other members. If null, every question to them fails.</summary>
    public ArchivePeers? Peers { get; init; }

    /// <summary>If false, the member does not answer its peers' questions, as in an earlier release.</summary>
    public bool AnswersQuestions { get; set; } = true;

    public Archiver? Archiver { get; private set; }

    public List<(ArchiveEvent Kind, string Detail)> Events { get; } = [];

    /// <summary>
    /// Called with a description when the archive loses changes that it should have kept. Only a damaged store or a
    /// clone of the cluster could justify such a loss.
    /// </summary>
    public Action<string>? OnNeedlessLoss { get; init; }

    internal SimulatedProcess Process => _process;

    internal ulong ClusterHistory
    {
        get => _feed.ClusterHistory;
        set => _feed.ClusterHistory = value;
    }

    /// <summary>Called for each gap that this member leaves, with the last archived entry before the gap.</summary>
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

    /// <summary>Returns the member's state as text. Call this between two batches of the Apply lane.</summary>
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
    /// Answers a peer's question, or returns null for no answer. Checks that the member does not deny a change that it
    /// has.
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
        // Only a request for changes carries the last archived index. For other questions, it is null.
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
    /// AR-9: before a gap, each other member must have said that it lacks the next change, or have been asked without
    /// success until the timeout.
    /// </summary>
    private void CheckPeersWereAsked(string gap)
    {
        // A member's clock may run fast, and its first poll may count the time just before it.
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
