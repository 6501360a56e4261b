using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>
/// One member as a node would run it, without threads: a RaftCore, a log on a disk that keeps what was synced, and a
/// state machine that is a list of applied entries. Writes wait in a queue until <see cref="PersistNext"/>, so that a
/// test decides when (or whether) each write completes.
/// </summary>
internal sealed class TestMember
{
    private readonly RaftOptions _options;
    private readonly ulong _seed;
    private readonly Queue<PendingWrite> _writes = new();
    private readonly Queue<LogEntry> _toApply = new();
    private readonly List<LogEntry> _diskEntries = [];
    private HardState _diskState;
    private SnapshotMetadata _diskStart;
    private (LogIndex Index, Membership Membership) _flushed;
    private ulong _starts;

    public TestMember(RaftOptions options, RaftState initial, ulong seed)
    {
        _options = options;
        _seed = seed;
        _diskState = initial.HardState;
        _diskStart = initial.Start;
        _diskEntries.AddRange(initial.Entries);
        Membership = initial.Membership;
        AppliedIndex = initial.Applied;
        _flushed = (AppliedIndex, Membership);
        Core = new RaftCore(options, initial, new Prng(seed));
    }

    public MemberId Id => _options.Self;

    public RaftCore Core { get; private set; }

    /// <summary>
    /// The state machine: every applied entry since the beginning of the cluster (snapshots carry it along).
    /// </summary>
    public List<LogEntry> Applied { get; private set; } = [];

    public LogIndex AppliedIndex { get; private set; }

    public Membership Membership { get; private set; }

    public SnapshotMetadata? ToInstall { get; private set; }

    public List<MemberId> SnapshotsToSend { get; } = [];

    public List<ReadState> Reads { get; } = [];

    public List<ulong> ReadsRefused { get; } = [];

    public List<TraceEvent> Trace { get; } = [];

    public int WritesPending => _writes.Count;

    public int EntriesToApply => _toApply.Count;

    public HardState DiskState => _diskState;

    public IReadOnlyList<LogEntry> DiskEntries => _diskEntries;

    /// <summary>
    /// Takes one Ready, sends the messages that need not wait for the disk, and queues the remaining work. Returns null
    /// if no Ready is pending.
    /// </summary>
    public Ready? TakeReady(Action<RaftMessage> send)
    {
        if (!Core.TryTakeReady(out var ready))
            return null;
        Trace.AddRange(ready.TraceEvents);
        Reads.AddRange(ready.ReadStates);
        ReadsRefused.AddRange(ready.ReadsRefused);
        SnapshotsToSend.AddRange(ready.SnapshotsToSend);
        ToInstall = ready.SnapshotToInstall ?? ToInstall;
        foreach (var entry in ready.EntriesToApply)
            _toApply.Enqueue(entry);
        foreach (var message in ready.MessagesNow)
        {
            Assert.False(message.PromisesDurability);
            send(message);
        }

        if (ready.NeedsPersist)
        {
            _writes.Enqueue(
                new PendingWrite(
                    ready.HardState,
                    [.. ready.EntriesToAppend],
                    [.. ready.MessagesAfterPersist],
                    ready.PersistMark
                )
            );
            return ready;
        }

        Assert.Empty(ready.EntriesToAppend);
        if (ready.HardState is { } state)
            WriteLater(state);
        foreach (var message in ready.MessagesAfterPersist)
            send(message);
        return ready;
    }

    /// <summary>Completes the oldest pending disk write. Returns false if there is none.</summary>
    public bool PersistNext(Action<RaftMessage> send)
    {
        if (!_writes.TryDequeue(out var write))
            return false;
        WriteToDisk(write);
        foreach (var message in write.Messages)
            send(message);
        if (write.Mark is { } mark)
            Core.Persisted(mark);
        return true;
    }

    /// <summary>
    /// Applies the oldest committed entry that a Ready has delivered. Returns false if there is none.
    /// </summary>
    public bool ApplyNext(Action<LogEntry>? onApplied = null)
    {
        if (!_toApply.TryDequeue(out var entry))
            return false;
        Assert.Equal(AppliedIndex.Next, entry.Index);
        onApplied?.Invoke(entry);
        Applied.Add(entry);
        AppliedIndex = entry.Index;
        if (entry.Kind == LogEntryKind.Membership)
            Membership = Core.ApplyMembership(ChangeCodec.Decode(entry.Data.Span));
        Core.Applied(entry.Index);
        return true;
    }

    public (SnapshotMetadata Mark, List<LogEntry> State) Snapshot()
    {
        var term = Core.TermAt(AppliedIndex)
            ?? throw new InvalidOperationException("the applied entry is in the log or its start");
        return (new SnapshotMetadata(AppliedIndex, term, Membership), [.. Applied]);
    }

    /// <summary>
    /// Installs the snapshot that Raft has accepted: replaces the state machine and the log on disk, and tells
    /// RaftCore.
    /// </summary>
    public void Install(List<LogEntry> state)
    {
        var snapshot = ToInstall ?? throw new InvalidOperationException("no snapshot was accepted");
        ToInstall = null;
        _toApply.Clear();
        Applied = [.. state];
        AppliedIndex = snapshot.Index;
        Membership = snapshot.Membership;
        // A real node writes its log in order, so pending entries reach the disk before the snapshot discards them.
        while (_writes.Count > 0)
            PersistNext(static _ => { });
        _diskStart = snapshot;
        _diskEntries.Clear();
        Flush();
        Core.SnapshotInstalled(snapshot);
    }

    /// <summary>Makes the state machine's current state survive a crash.</summary>
    public void Flush() => _flushed = (AppliedIndex, Membership);

    public LogIndex FlushedIndex => _flushed.Index;

    public void Compact(LogIndex upTo)
    {
        // Flush first if needed: the log may be compacted only up to the index that the state machine has on disk
        // (N-1).
        if (upTo > _flushed.Index)
            Flush();
        var term = Core.TermAt(upTo) ?? _diskStart.Term;
        Core.CompactLog(upTo);
        if (upTo <= _diskStart.Index)
            return;
        _diskEntries.RemoveAll(entry => entry.Index <= upTo);
        _diskStart = new SnapshotMetadata(upTo, term, Membership);
    }

    /// <summary>
    /// The process dies and starts again: of the writes not yet persisted only the first <paramref name="writesKept"/>
    /// survive, and the store goes back to its last flush unless <paramref name="storeKept"/>.
    /// </summary>
    public void Restart(int writesKept = 0, bool storeKept = true)
    {
        var kept = _writes.Take(writesKept).ToArray();
        _writes.Clear();
        foreach (var write in kept)
            WriteToDisk(write);
        if (storeKept)
            Flush();
        (AppliedIndex, Membership) = _flushed;
        Applied.RemoveAll(entry => entry.Index > AppliedIndex);
        _toApply.Clear();
        SnapshotsToSend.Clear();
        ToInstall = null;
        Reads.Clear();
        ReadsRefused.Clear();
        var state = new RaftState
        {
            HardState = _diskState,
            Start = _diskStart,
            Entries = [.. _diskEntries],
            Applied = AppliedIndex,
            Membership = Membership,
        };
        Core = new RaftCore(_options, state, new Prng(_seed + (++_starts * 1000003)));
    }

    /// <summary>
    /// Drops the entries after this index from the disk, to simulate the loss of acknowledged entries (R10).
    /// </summary>
    public void LoseLogAfter(LogIndex last)
    {
        _diskEntries.RemoveAll(entry => entry.Index > last);
        while (Applied.Count > 0 && Applied[^1].Index > last)
            Applied.RemoveAt(Applied.Count - 1);
        AppliedIndex = LogIndex.Min(AppliedIndex, last);
        Flush();
        _diskState = _diskState with { Commit = LogIndex.Min(_diskState.Commit, last) };
    }

    private void WriteToDisk(in PendingWrite write)
    {
        _diskState = write.State ?? _diskState;
        foreach (var entry in write.Entries)
        {
            while (_diskEntries.Count > 0 && _diskEntries[^1].Index >= entry.Index)
                _diskEntries.RemoveAt(_diskEntries.Count - 1);
            _diskEntries.Add(entry);
        }
    }

    private void WriteLater(HardState state)
    {
        // This hard state needs no sync, so a crash may lose it. It queues behind any pending writes.
        if (_writes.Count > 0)
            _writes.Enqueue(new PendingWrite(state, [], [], null));
        else
            _diskState = state;
    }

    private readonly record struct PendingWrite(
        HardState? State,
        LogEntry[] Entries,
        RaftMessage[] Messages,
        PersistMark? Mark
    );
}
