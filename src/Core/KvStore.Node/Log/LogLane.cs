using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// The Log lane, the only user of the write-ahead log. It writes all waiting entries and syncs once. Only then does it
/// send votes and acknowledgements to peers, and tell raft that this member's own copy is durable (D4).
/// </summary>
/// <remarks>
/// A failed write or sync is final (D3): the exception leaves the lane, no message is sent, and the process ends. The
/// state of the log on disk is then unknown.
/// </remarks>
internal sealed class LogLane(
    WriteAheadLog log,
    LogTrimmer trimmer,
    PeerSender sender,
    Outbox<ConsensusMessage> consensus,
    WorkMeter meter,
    FirstPromise first
) : ILaneHandler<LogMessage>
{
    /// <summary>
    /// The most log segments deleted in one batch. The number is small because no write is synced during a deletion,
    /// and all members trim a long log at the same time.
    /// </summary>
    private const int RemovalsPerBatch = 4;

    private readonly WriteAheadLog _log = log;
    private readonly PeerSender _sender = sender;
    private readonly Outbox<ConsensusMessage> _consensus = consensus;
    private readonly List<RaftMessage> _afterSync = [];
    private PersistMark _mark;
    private bool _isTrimmed;
    private volatile bool _isIdle = true;

    /// <summary>
    /// True if ticks can skip this lane: it has no message waiting to be posted to another lane, and no log segment
    /// waiting to be deleted. Any thread may read this.
    /// </summary>
    public bool IsIdle => _isIdle;

    public bool PostsLast => true;

    public void Handle(ReadOnlySpan<LogMessage> batch)
    {
        foreach (var message in batch)
        {
            switch (message)
            {
                case LogMessage.Append append:
                    first.Before(append);
                    Count(append.Entries);
                    _log.Append(append.HardState, append.Entries);
                    _afterSync.AddRange(append.AfterSync);
                    _mark = append.Mark;
                    break;
                case LogMessage.SendAppends send:
                    SendAppends(send.Request);
                    break;
                case LogMessage.MarkSnapshot mark:
                    _log.MarkSnapshot(mark.Index, mark.Term);
                    break;
                case LogMessage.Trim trim:
                    OnTrimmed(isLong: trimmer.Trim(trim));
                    break;
                case LogMessage.Damaged damaged:
                    OnUnreadable(damaged.Failure);
                    break;
                case LogMessage.Tick:
                    break;
                default:
                    Check.Broken("every message to the log has a handler");
                    break;
            }
        }

        _log.Sync();
        Release();
        // Delete old segments only after the sync, which makes the log's new start durable (N-1).
        if (_isTrimmed)
            _isTrimmed = _log.RemovePrefix(_log.FirstIndex.Previous, RemovalsPerBatch) == RemovalsPerBatch;
        _consensus.Flush();
        _isIdle = _consensus.Waiting == 0 && !_isTrimmed;
        meter.EndBatch();
    }

    private void OnTrimmed(bool isLong)
    {
        _isTrimmed = true;
        _consensus.Post(ConsensusMessage.Of(new ConsensusEvent.LogTrimmed(_log.FirstIndex.Previous, isLong)));
    }

    private void OnUnreadable(StorageException failed)
    {
        trimmer.OnUnreadable(failed);
        OnTrimmed(isLong: false);
    }

    private void SendAppends(in DiskAppends request)
    {
        var append = request.First;
        var sent = new List<(LogIndex Last, long Bytes)>();
        var bytes = 0L;
        var isLost = false;
        while (!isLost && sent.Count < request.AppendsMax && bytes < request.BytesMax)
        {
            var bytesMax = Math.Min(request.AppendBytesMax, request.BytesMax - bytes);
            var entries = Read(append.Index.Next, request.Last, bytesMax);
            // Raft repeats a lost append only after a pause. By then, the unreadable entries may be removed.
            isLost = entries is null;
            if (entries is not [.., var last])
                break;
            isLost = !_sender.Send(append with { Entries = entries });
            sent.Add((last.Index, Count(entries)));
            bytes += sent[^1].Bytes;
            append = append with { Index = last.Index, LogTerm = last.Term };
        }

        _consensus.Post(ConsensusMessage.Of(new ConsensusEvent.AppendsSent(request.First, [.. sent], isLost)));
    }

    /// <summary>
    /// Reads entries for a follower. Empty if they are not located on disk yet, or were removed after raft asked for
    /// them; raft then decides again. Null if they are unreadable. Only applied entries are read from the disk, so this
    /// member does not need them.
    /// </summary>
    private LogEntry[]? Read(LogIndex from, LogIndex last, long bytesMax)
    {
        if (from < _log.FirstIndex || from > last)
            return [];
        var read = new List<LogEntry>();
        try
        {
            _log.ReadSome(from, last, bytesMax, read);
            return [.. read];
        }
        catch (StorageException failed)
        {
            OnUnreadable(failed);
            return null;
        }
    }

    private long Count(LogEntry[] entries)
    {
        long bytes = 0;
        foreach (ref readonly var entry in entries.AsSpan())
            bytes += entry.CostBytes;
        meter.CountBytes(bytes);
        return bytes;
    }

    private void Release()
    {
        foreach (var message in _afterSync)
            _sender.Send(message);
        _afterSync.Clear();
        if (_mark == default)
            return;
        _consensus.Post(ConsensusMessage.Persisted(_mark));
        _mark = default;
    }
}
