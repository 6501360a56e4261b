using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Sends the leader's snapshots: a few at a time, while other requests wait. Each request of raft is answered once.</summary>
internal sealed class SnapshotSender(
    NodeOptions options, MemberId self, StoreCatalog catalog, PeerSender sender, Outbox<ConsensusMessage> consensus, ITraceSink trace, ulong firstId)
{
    private readonly List<(MemberId To, Term Term)> _waiting = [];
    private readonly SortedDictionary<MemberId, Instant> _notBefore = [];
    private readonly List<OutgoingSnapshot> _active = [];
    private ulong _id = firstId;

    public bool HasWork => _waiting.Count + _active.Count > 0;

    public void Begin(MemberId to, Term term, IOrderedStore store, Instant now)
    {
        _waiting.Add((to, term));
        Start(store, now);
    }

    /// <summary>Handles an answer from a receiver. False if the part is not an answer.</summary>
    public bool OnPart(MemberId from, SnapshotPart part, Instant now)
    {
        if (part is not (SnapshotPart.Received or SnapshotPart.Complete or SnapshotPart.Refused))
            return false;
        // An answer to a finished transfer is only late, not wrong.
        if (_active.Find(outgoing => outgoing.To == from && outgoing.Id == part.Id) is { } outgoing)
            outgoing.OnAnswer(part, now);
        return true;
    }

    /// <summary>Sends as much as the windows allow, and ends finished and stalled transfers.</summary>
    public void Advance(Instant now)
    {
        for (var i = _active.Count - 1; i >= 0; i--)
        {
            var outgoing = _active[i];
            outgoing.Advance(now);
            if (outgoing.IsOver)
                End(i, now);
        }
    }

    public void Tick(Instant now, IOrderedStore store)
    {
        foreach (var outgoing in _active)
            outgoing.Tick(now);
        Start(store, now);
    }

    public void Close()
    {
        foreach (var outgoing in _active)
            outgoing.Close();
    }

    private void Start(IOrderedStore store, Instant now)
    {
        for (var i = 0; i < _waiting.Count && _active.Count < options.SnapshotSendsMax;)
        {
            var (to, term) = _waiting[i];
            if (_notBefore.TryGetValue(to, out var due) && now < due)
            {
                i++;
                continue;
            }

            _waiting.RemoveAt(i);
            // C15: the receiver would get the same fault, and the two could then outvote a sound member.
            if (AlarmTable.Suspects(AlarmTable.Load(store).Alarms, self))
            {
                Report(to, LogIndex.Zero, "this member's data may be wrong (alarm CORRUPT)", now);
                continue;
            }

            // The transfer needs its own copy of the store, because the store changes and may be replaced in the meantime.
            if (catalog.TryCopy(store) is not { } copy)
            {
                Report(to, LogIndex.Zero, "not enough disk space for a copy of the store", now);
                continue;
            }

            var outgoing = new OutgoingSnapshot(++_id, to, term, copy.Path, copy.Store, options, sender);
            trace.Emit(new TraceEvent(TraceKind.SnapshotSendStarted, to.Value, outgoing.Snapshot.Index.Value));
            _active.Add(outgoing);
        }
    }

    private void End(int at, Instant now)
    {
        var outgoing = _active[at];
        _active.RemoveAt(at);
        outgoing.Close();
        catalog.Discard(outgoing.Path);
        Report(outgoing.To, outgoing.Snapshot.Index, outgoing.IsDelivered ? "" : "not delivered", now);
    }

    private void Report(MemberId to, LogIndex index, string failure, Instant now)
    {
        if (failure.Length == 0)
            _notBefore.Remove(to);
        else
            _notBefore[to] = now + options.SnapshotRetryInterval;
        trace.Emit(new TraceEvent(TraceKind.SnapshotSendFinished, to.Value, index.Value, Detail: failure));
        consensus.Post(ConsensusMessage.Of(new ConsensusEvent.SnapshotSendFinished(to, index, Delivered: failure.Length == 0)));
    }
}

/// <summary>
/// One snapshot for one member: a manifest, then chunks in a window that advances with the acknowledgements. A lost message stops
/// the window. After a while, everything after the last acknowledged chunk is sent again.
/// </summary>
internal sealed class OutgoingSnapshot
{
    private readonly NodeOptions _options;
    private readonly PeerSender _sender;
    private readonly Term _term;
    private readonly IOrderedStore _store;
    private readonly IStoreScan _scan;
    private readonly Queue<SnapshotPart.Chunk> _window = new();
    private readonly ByteWriter _records;
    private int _recordsTaken;
    private ulong _acknowledged;
    private ulong _sent;
    private ulong _made;
    private uint _sum;
    private bool _isAccepted;
    private bool _isAllRead;
    private bool _isAllMade;
    private Instant? _lastProgress;
    private Instant? _lastSent;

    public OutgoingSnapshot(ulong id, MemberId to, Term term, string path, IOrderedStore store, NodeOptions options, PeerSender sender)
    {
        Id = id;
        To = to;
        Path = path;
        _term = term;
        _store = store;
        _options = options;
        _sender = sender;
        _records = new ByteWriter(options.SnapshotChunkBytes);
        Snapshot = SnapshotContents.ReadMark(store);
        _scan = store.Scan([], []);
    }

    public ulong Id { get; }

    public MemberId To { get; }

    public string Path { get; }

    public SnapshotMetadata Snapshot { get; }

    public bool IsDelivered { get; private set; }

    public bool IsOver { get; private set; }

    public void OnAnswer(SnapshotPart answer, Instant now)
    {
        switch (answer)
        {
            case SnapshotPart.Received received when received.Next <= _made:
                _isAccepted = true;
                if (received.Next > _acknowledged)
                    _lastProgress = now;
                while (_acknowledged < received.Next)
                {
                    _acknowledged++;
                    _window.Dequeue();
                }

                _sent = Math.Max(_sent, _acknowledged);
                break;
            case SnapshotPart.Complete:
                IsDelivered = true;
                IsOver = true;
                break;
            case SnapshotPart.Refused:
                IsOver = true;
                break;
            default:
                break;
        }
    }

    public void Advance(Instant now)
    {
        _lastProgress ??= now;
        if (IsOver)
            return;
        if (!_isAccepted)
        {
            if (_lastSent is null && _sender.Send(To, new SnapshotPart.Manifest(Id, Snapshot, _term)))
                _lastSent = now;
            return;
        }

        while (_window.Count < _options.SnapshotWindowChunks && !_isAllMade)
            _window.Enqueue(Make());
        var sequence = _acknowledged;
        foreach (var chunk in _window)
        {
            if (sequence++ < _sent)
                continue;
            // The queue to the member is full. The next acknowledgement or tick continues.
            if (!_sender.Send(To, chunk))
                break;
            _sent = sequence;
            _lastSent = now;
        }
    }

    public void Tick(Instant now)
    {
        if (_lastProgress is { } progress && now >= progress + _options.SnapshotStallTimeout)
            IsOver = true;
        if (_lastSent is { } sent && now >= sent + _options.SnapshotResendInterval)
        {
            _lastSent = null;
            _sent = _acknowledged;
        }
    }

    public void Close()
    {
        _scan.Dispose();
        _store.Dispose();
    }

    private SnapshotPart.Chunk Make()
    {
        while (_records.WrittenCount - _recordsTaken < _options.SnapshotChunkBytes && !_isAllRead)
        {
            if (_scan.MoveNext())
                SnapshotContents.Append(_records, _scan.Key, _scan.Value);
            else
                _isAllRead = true;
        }

        var records = TakeRecords();
        _isAllMade = _isAllRead && _records.WrittenCount == 0;
        _sum = Crc32C.Append(_sum, records);
        return new SnapshotPart.Chunk(Id, _made++, _isAllMade, _sum, records);
    }

    private byte[] TakeRecords()
    {
        var length = Math.Min(_records.WrittenCount - _recordsTaken, _options.SnapshotChunkBytesMax);
        var taken = LargeArrays.CopyOf(_records.Written(_recordsTaken, length));
        _recordsTaken += length;
        if (_recordsTaken == _records.WrittenCount)
        {
            _records.Clear(keptBytesMax: 4 * _options.SnapshotChunkBytes);
            _recordsTaken = 0;
        }

        return taken;
    }
}
