using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The Background lane does slow work that may wait, in small steps. It flushes the store and reports the durable index
/// (N-1), sends and receives snapshots, computes hashes of the key space, scrubs the store and the log, and closes
/// replaced stores.
/// </summary>
internal sealed class BackgroundLane : ILaneHandler<BackgroundMessage>
{
    private readonly NodeOptions _options;
    private readonly ITraceSink _trace;
    private readonly Func<Instant> _clock;
    private readonly StoreCatalog _catalog;
    private readonly BackgroundOutboxes _to;
    private readonly SnapshotSender _sender;
    private readonly SnapshotReceiver _receiver;
    private readonly KvHashQueue _hashes;
    private readonly StoreCopies _copies;
    private readonly StoreScrub _storeScrub;
    private readonly LogScrub _logScrub;
    private readonly RepairIntake _repairs;
    private readonly KnownDamage _damage;
    private readonly List<(OpenStore Store, int TicksLeft)> _replaced = [];
    private OpenStore _store;
    private ILane<BackgroundMessage>? _self;
    private LogIndex _applied;
    private LogIndex _flushed;
    private LogIndex _reported;
    private long _unflushedBytes;
    private Instant _now;
    private TimeSpan _busy;
    private Instant _flushDue;
    private bool _continues;
    private long _idleUntil;

    public BackgroundLane(
        NodePlatform platform,
        NodeOptions options,
        StoreCatalog catalog,
        OpenStore store,
        BackgroundOutboxes to,
        BackgroundJobs jobs
    )
    {
        _options = options;
        _trace = platform.Trace;
        _clock = platform.Now;
        _catalog = catalog;
        _store = store;
        _to = to;
        _sender = jobs.Sender;
        _receiver = jobs.Receiver;
        _hashes = jobs.Hashes;
        _copies = jobs.Copies;
        _storeScrub = jobs.StoreScrub;
        _logScrub = jobs.LogScrub;
        _repairs = jobs.Repairs;
        _damage = platform.Damage;
    }

    public required WorkMeter Meter { get; init; }

    /// <summary>The log's snapshot mark at the start of the member.</summary>
    public required LogIndex LogMark { get; init; }

    /// <summary>Called before a received snapshot becomes the member's store.</summary>
    public Action? BeforeAdopt { get; init; }

    /// <summary>The lane has no work before this time, so earlier ticks need not wake it. Any thread.</summary>
    public Instant IdleUntil => _damage.NeedsPass ? default : new(Volatile.Read(ref _idleUntil));

    /// <summary>
    /// The clock of snapshot transfers, which stands still while the lane handles messages. Without hard links, a copy
    /// of the store may take minutes. No transfer can advance meanwhile, so that time is neither a stall nor a backoff.
    /// </summary>
    private Instant TransferTime => _now - _busy;

    /// <summary>Call this once, before the lanes start.</summary>
    public void Attach(ILane<BackgroundMessage> self) => _self = self;

    public void Handle(ReadOnlySpan<BackgroundMessage> batch)
    {
        _now = _clock();
        foreach (var message in batch)
            Handle(message);
        var handled = _clock();
        _busy += handled - _now;
        _now = handled;
        _sender.Advance(TransferTime);
        // A hash would read the bad place, which may keep this lane from the repair for many seconds.
        if (_damage.IsConfirmed && _repairs.HoldsLog)
            _hashes.RefuseAll();
        _hashes.Advance(_store.Mvcc);
        if (_hashes.HasWork && !_continues)
            _continues = _self!.TryPost(BackgroundMessage.Continue.Next);
        _to.Consensus.Flush();
        _to.Apply.Flush();
        _to.Log.Flush();
        Volatile.Write(ref _idleUntil, NextTick().Ticks);
        Meter.EndBatch();
    }

    /// <summary>
    /// Call this after the lanes have ended. Closes unfinished stores; they are in the catalog, and the next start
    /// removes them.
    /// </summary>
    public void Close()
    {
        _sender.Close();
        _receiver.Dispose();
        _hashes.Close();
        _copies.Close();
        foreach (var (store, _) in _replaced)
            store.Store.Dispose();
    }

    private void Handle(BackgroundMessage message)
    {
        switch (message)
        {
            case BackgroundMessage.Tick:
                Tick();
                break;
            case BackgroundMessage.Applied applied:
                OnApplied(applied);
                break;
            case BackgroundMessage.SendSnapshot send:
                _sender.Begin(send, _store.Store, TransferTime);
                break;
            case BackgroundMessage.SnapshotFrame frame:
                if (!_sender.OnPart(frame.From, frame.Part, TransferTime))
                    _receiver.OnPart(frame.From, frame.Part, _store.Mvcc, _applied, TransferTime);
                break;
            case BackgroundMessage.DropSnapshot drop:
                _receiver.Drop(drop.Path);
                break;
            case BackgroundMessage.AdoptSnapshot adopt:
                Adopt(adopt);
                break;
            case BackgroundMessage.StoreReplaced replaced:
                _replaced.Add((replaced.Before, GraceTicks()));
                _store = replaced.Now;
                break;
            case BackgroundMessage.Ask asked:
                Answer(asked.Id, asked.Request);
                break;
            case BackgroundMessage.Continue:
                _continues = false;
                break;
            default:
                Check.Broken("every message to the Background lane has a handler");
                break;
        }
    }

    private void Answer(RequestId id, NodeRequest request)
    {
        switch (request)
        {
            case NodeRequest.HashKv hash:
                _hashes.Add(id, hash);
                break;
            case NodeRequest.SendStore send:
                _sender.Begin(
                    new BackgroundMessage.SendSnapshot(send.To, send.Term, SnapshotRank.Voter),
                    _store.Store,
                    TransferTime
                );
                break;
            case NodeRequest.ExpectStore expect:
                _repairs.Expect(expect.Fetch, logStart: LogIndex.Max(LogMark, _reported), TransferTime);
                break;
            case NodeRequest.CopyStore copy:
                _copies.Make(id, copy.Copy, _store);
                break;
            case NodeRequest.GiveBackCopy done:
                _copies.GiveBack(done.Copy);
                break;
            default:
                Check.Broken("every request to the Background lane has a handler");
                break;
        }
    }

    private void Tick()
    {
        if (_now >= _flushDue)
            Flush();
        _sender.Tick(TransferTime, _store.Store);
        _receiver.Tick(TransferTime, _applied);
        ReportFlush();
        _storeScrub.OnTick(_store);
        if (!_repairs.HoldsLog)
            _logScrub.OnTick();
        CloseReplaced();
    }

    /// <summary>The time of the next tick that will have work in this lane.</summary>
    private Instant NextTick()
    {
        var hasJob = _sender.HasWork || _receiver.HasWork || _hashes.HasWork || _flushed > _reported;
        var hasUnsentMessages = _to.Consensus.Waiting + _to.Apply.Waiting + _to.Log.Waiting > 0;
        if (hasJob || _replaced.Count > 0 || hasUnsentMessages)
            return _now;
        var scrubDue = _storeScrub.Due < _logScrub.Due ? _storeScrub.Due : _logScrub.Due;
        return _applied > _flushed && _flushDue < scrubDue ? _flushDue : scrubDue;
    }

    private void OnApplied(BackgroundMessage.Applied applied)
    {
        if (_applied <= _flushed)
            _flushDue = _now + _options.FlushInterval;
        _applied = applied.Index;
        _unflushedBytes += applied.Bytes;
        // Flush earlier the first time after startup, because the store may postpone merging its existing files until
        // its first flush.
        var bytesMax =
            _flushed == LogIndex.Zero
                ? Math.Min(_options.FlushAfterBytes, _options.FirstFlushAfterBytes)
                : _options.FlushAfterBytes;
        if (_unflushedBytes >= bytesMax || (_applied > _flushed && _applied - _flushed >= _options.FlushAfterEntries))
            Flush();
    }

    private void Flush()
    {
        _flushDue = _now + _options.FlushInterval;
        // The store contains at least the entries up to this index, because they were written before the flush started.
        var index = _applied;
        if (index <= _flushed)
            return;
        _store.Store.Flush();
        _flushed = index;
        _unflushedBytes = 0;
        _trace.Emit(new TraceEvent(TraceKind.StoreFlushed, index.Value));
        ReportFlush();
    }

    /// <summary>
    /// Lets the log be trimmed, but not during a repair: the donor's store needs the entries that are written while it
    /// is on its way.
    /// </summary>
    private void ReportFlush()
    {
        if (_flushed <= _reported || _repairs.HoldsLog)
            return;
        _reported = _flushed;
        var storeBytes = _store.Store.Sizes.TotalBytes;
        _to.Consensus.Post(ConsensusMessage.Of(new ConsensusEvent.StoreFlushed(_flushed, storeBytes)));
        _repairs.Room.RemoveDamagedUnlessRoomFor(storeBytes);
    }

    /// <summary>
    /// Replaces the catalog, which makes the new store the member's store (C10): a restart before this step uses the
    /// old store, and a restart after it uses the new one.
    /// </summary>
    private void Adopt(BackgroundMessage.AdoptSnapshot adopt)
    {
        BeforeAdopt?.Invoke();
        var store = _receiver.Take(adopt.Path);
        _catalog.Adopt(adopt.Path, (adopt.Snapshot.Index, adopt.Snapshot.Term));
        _applied = adopt.Snapshot.Index;
        _flushed = adopt.Snapshot.Index;
        _reported = adopt.Snapshot.Index;
        _unflushedBytes = 0;
        _to.Apply.Post(new ApplyMessage.InstallSnapshot(adopt.Snapshot, adopt.Path, store));
    }

    private int GraceTicks() => (int)(_options.OldStoreGrace / _options.TickInterval);

    private void CloseReplaced()
    {
        for (var i = _replaced.Count - 1; i >= 0; i--)
        {
            var (store, ticksLeft) = _replaced[i];
            _replaced[i] = (store, ticksLeft - 1);
            // Count the grace period in ticks, so that it does not run out while the process is paused and a call is
            // about to open a view.
            if (ticksLeft > 0 || store.Mvcc.HasOpenViews)
                continue;
            store.Store.Dispose();
            _catalog.Discard(store.Path);
            _replaced.RemoveAt(i);
        }
    }
}
