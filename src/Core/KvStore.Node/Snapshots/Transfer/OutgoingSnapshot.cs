using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// One snapshot for one member: a manifest, then chunks in a window that advances with the acknowledgements. A lost
/// message stops the window. After a while, everything after the last acknowledged chunk is sent again, so a new
/// connection continues where the old one broke.
/// </summary>
internal sealed class OutgoingSnapshot : IDisposable
{
    private readonly NodeOptions _options;
    private readonly PeerSender _sender;
    private readonly IOrderedStore _store;
    private readonly IStoreScan _scan;
    private readonly Queue<(SnapshotPart.Chunk Chunk, Instant MadeAt)> _window = new();
    private readonly ByteWriter _records;
    private readonly ChunkCompression _compression = new();
    private readonly CompressionChoice _choice;
    private readonly SnapshotPace _pace;

    /// <summary>The last chunk's length on the link, divided by that of its records.</summary>
    private double _shareSent = 1;

    /// <summary>The choice with which the last chunk was made.</summary>
    private bool _wasCompressing = true;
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

    public OutgoingSnapshot(
        ulong id,
        BackgroundMessage.SendSnapshot request,
        string path,
        IOrderedStore store,
        NodeOptions options,
        PeerSender sender
    )
    {
        Id = id;
        Request = request;
        Path = path;
        _store = store;
        _options = options;
        _sender = sender;
        _records = LentBytes.WriterFor(options.SnapshotChunkBytes);
        _choice = new CompressionChoice(options.SnapshotWindowChunks);
        _pace = new SnapshotPace(options);
        Snapshot = SnapshotContents.ReadMetadata(store);
        _scan = store.ScanToEnd([], []);
    }

    public ulong Id { get; }

    public BackgroundMessage.SendSnapshot Request { get; }

    public MemberId To => Request.To;

    public string Path { get; }

    public SnapshotMetadata Snapshot { get; }

    /// <summary>
    /// Null while the transfer runs, and <see cref="CatchUpProblem.None"/> if the snapshot is delivered.
    /// </summary>
    public CatchUpProblem? Outcome { get; private set; }

    /// <summary>The bytes of records that the receiver has acknowledged, counted before compression.</summary>
    public long BytesAcknowledged { get; private set; }

    public bool IsStalled(Instant now) => now - _lastProgress >= _options.SnapshotStallTimeout;

    public void GiveUp() => Outcome ??= CatchUpProblem.NoAnswer;

    public void OnAnswer(SnapshotPart answer, Instant now)
    {
        switch (answer)
        {
            case SnapshotPart.Received received when received.Next <= _made:
                _isAccepted = true;
                if (received.Next > _acknowledged)
                    _lastProgress = now;
                while (_acknowledged < received.Next)
                    OnAcknowledged(now);
                _sent = Math.Max(_sent, _acknowledged);
                break;
            case SnapshotPart.Complete:
                Outcome = CatchUpProblem.None;
                break;
            case SnapshotPart.Refused refused:
                Outcome ??= refused.Why;
                break;
            default:
                break;
        }
    }

    public void Advance(Instant now)
    {
        _lastProgress ??= now;
        if (Outcome is not null)
            return;
        if (!_isAccepted)
        {
            if (_lastSent is null && _sender.Send(To, new SnapshotPart.Manifest(Id, Snapshot, Request.Term)))
                _lastSent = now;
            return;
        }

        while (_window.Count < _options.SnapshotWindowChunks && !_isAllMade)
            _window.Enqueue((Make(), now));
        var sequence = _acknowledged;
        foreach (var (chunk, _) in _window)
        {
            if (sequence++ < _sent)
                continue;
            // Stop if the queue to the member is full. Sending resumes at the next acknowledgement or tick.
            if (!_sender.Send(To, chunk))
                break;
            _sent = sequence;
            _lastSent = now;
        }
    }

    public void Tick(Instant now)
    {
        if (_acknowledged == 0 ? IsStalled(now) : now - _lastProgress >= _options.SnapshotResumeTimeout)
            GiveUp();
        if (_lastSent is { } sent && now >= sent + _options.SnapshotResendInterval)
        {
            _lastSent = null;
            _sent = _acknowledged;
        }
    }

    public void Dispose()
    {
        _scan.Dispose();
        _store.Dispose();
        _compression.Dispose();
    }

    /// <summary>Removes the oldest chunk from the window.</summary>
    private void OnAcknowledged(Instant now)
    {
        _acknowledged++;
        var (chunk, madeAt) = _window.Dequeue();
        var plainBytes = chunk.PlainBytes > 0 ? chunk.PlainBytes : chunk.Records.Length;
        BytesAcknowledged += plainBytes;
        _pace.OnAcknowledged(madeAt, now);
        _choice.OnAcknowledged(plainBytes, _pace.HoldsBack, now);
        LentBytes.Return(chunk.Records);
    }

    private SnapshotPart.Chunk Make()
    {
        // Plain chunks of the same records would overfill a slow link's queue.
        if (_wasCompressing && !_choice.Compresses)
            _pace.Scale(_shareSent);
        if (_records.WrittenCount == 0)
            ReadRecords();
        // The last record may make a chunk exceed the target size. Split a much longer chunk, or it would fill the
        // link's queue.
        var rest = _records.WrittenCount - _recordsTaken;
        var length = rest > 2 * _pace.ChunkBytes ? _pace.ChunkBytes : rest;
        var records = _records.Written(_recordsTaken, Math.Min(length, _options.SnapshotChunkBytesMax));
        _recordsTaken += records.Length;
        _isAllMade = _isAllRead && _recordsTaken == _records.WrittenCount;
        _sum = Crc32C.Append(_sum, records);
        var chunk =
            _choice.Compresses && _compression.TryCompress(records, out var compressed)
                ? new SnapshotPart.Chunk(Id, _made, _isAllMade, _sum, LentBytes.CopyOf(compressed))
                {
                    PlainBytes = records.Length,
                }
                : new SnapshotPart.Chunk(Id, _made, _isAllMade, _sum, LentBytes.CopyOf(records));
        _made++;
        _shareSent = chunk.PlainBytes > 0 ? (double)chunk.Records.Length / chunk.PlainBytes : 1;
        // Compression gains nothing until the chunks have grown to fill the link again.
        if (!_wasCompressing && _choice.Compresses)
            _pace.Scale(1 / _shareSent);
        _wasCompressing = _choice.Compresses;
        if (_recordsTaken == _records.WrittenCount)
        {
            _records.Clear(keptBytesMax: 4 * _options.SnapshotChunkBytes);
            _recordsTaken = 0;
        }

        return chunk;
    }

    private void ReadRecords()
    {
        while (_records.WrittenCount < _pace.ChunkBytes && !_isAllRead)
        {
            if (_scan.MoveNext())
                SnapshotContents.Append(_records, _scan.Key, _scan.Value);
            else
                _isAllRead = true;
        }
    }
}
