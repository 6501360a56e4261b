using KvStore.Archive;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The archive of one process, as the server sets it up. It is the node's observer, and so knows the node's store.
/// </summary>
public sealed class SimulatedArchiver : IChangeObserver
{
    public static readonly DateTime Epoch = new(2026, 3, 1, 10, 0, 0, DateTimeKind.Utc);

    private static readonly TimeSpan CallTimeMax = TimeSpan.FromMilliseconds(20);

    private readonly SimulatedProcess _process;
    private readonly ChangeFeed _feed;
    private readonly GapJudge _gaps;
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
        (_process, _gaps) = (process, gaps);
        _feed = new ChangeFeed(options, queue, () => Epoch + new TimeSpan(process.World.Now.Ticks) + ClockError)
        {
            ClusterHistory = history,
            WakeQueue = Wake,
        };
        gaps.OnStart();
    }

    /// <summary>False: its commands have no time, as those of an earlier release.</summary>
    public bool DatesCommands { get; set; } = true;

    public long NowMicros => DatesCommands ? _feed.NowMicros : 0;

    public TimeSpan ClockError { get; set; }

    /// <summary>Until then, the writer and the upkeep hang in a call of the store.</summary>
    public Instant HangsUntil { get; set; }

    public Archiver? Archiver { get; private set; }

    public List<(ArchiveEvent Kind, string Detail)> Events { get; } = [];

    /// <summary>Hears of lost moments that only damage to the store, or a copy of the cluster, could explain.</summary>
    public Action<string>? OnNeedlessLoss { get; init; }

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
            },
            _feed
        );
        RepeatQueue(TimeSpan.Zero);
        Repeat(Archiver.StepWriting, TimeSpan.Zero);
        Repeat(Archiver.StepUpkeep, TimeSpan.Zero);
    }

    /// <summary>The member's state, between two batches.</summary>
    public string State(KvNode node)
    {
        using var view = node.OpenView();
        return StateText.Of(view, _store!);
    }

    public void OnStore(IOrderedStore store, LogIndex applied, Revision current)
    {
        _gaps.OnStore(applied);
        _feed.OnStore(_store = store, applied, current);
    }

    public void OnApplied(in LogEntry entry, StoreBatch.Reader rows, Revision revision)
    {
        _gaps.OnApplied(entry.Index, rows);
        _feed.OnApplied(entry, rows, revision);
    }

    public void BeforeCommit(StoreBatch batch, LogIndex applied) => _feed.BeforeCommit(batch, applied);

    private void OnEvent(ArchiveEvent kind, string detail)
    {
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
        (_isWoken, _gaps.KnownEnd) = (false, KnownEnd);
        var pause = Archiver!.StepQueue();
        var hasFailed = Archiver.Health.Problem?.StartsWith("cannot keep changes", StringComparison.Ordinal) == true;
        if (hasFailed)
            _process.World.Sometimes("archive: the queue's disk failed");
        _gaps.OnQueueStep(hasFailed);
        return pause;
    }

    private void Repeat(Func<TimeSpan> step, TimeSpan pause) =>
        _process.After(pause + _process.World.Between(TimeSpan.Zero, CallTimeMax), () =>
            Repeat(step, _process.World.Now < HangsUntil ? CallTimeMax : step())
        );
}
