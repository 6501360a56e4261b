using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// The Log lane: only it uses the write-ahead log. It writes all waiting entries and syncs once. Only then does it send the
/// messages that depend on the sync: votes and acknowledgements to peers, and the mark that counts this member's own disk (D4).
/// </summary>
/// <remarks>
/// A failed write or sync is final (D3): the exception leaves the lane, no message is sent, and the process ends. The state of the
/// log on disk is then unknown.
/// </remarks>
internal sealed class LogLane(WriteAheadLog log, PeerSender sender, Outbox<ConsensusMessage> consensus, WorkMeter meter, FirstPromise first)
    : ILaneHandler<LogMessage>
{
    private readonly WriteAheadLog _log = log;
    private readonly PeerSender _sender = sender;
    private readonly Outbox<ConsensusMessage> _consensus = consensus;
    private readonly List<RaftMessage> _afterSync = [];
    private PersistMark _mark;
    private volatile bool _rests = true;

    /// <summary>True if no message waits for another lane, so ticks can skip this lane. Any thread.</summary>
    public bool Rests => _rests;

    public bool PostsLast => true;

    public void Handle(ReadOnlySpan<LogMessage> batch)
    {
        var cut = default(LogMessage.CutPrefix);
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
                case LogMessage.SendAppend send:
                    SendAppend(send.Message, send.Last);
                    break;
                case LogMessage.MarkSnapshot mark:
                    _log.MarkSnapshot(mark.Index, mark.Term, ReadOnlySpan<byte>.Empty);
                    break;
                case LogMessage.CutPrefix prefix:
                    _log.MarkSnapshot(prefix.Index, prefix.Term, ReadOnlySpan<byte>.Empty);
                    cut = prefix;
                    break;
                case LogMessage.Tick:
                    break;
                default:
                    Check.Broken("every message to the log has a handler");
                    break;
            }
        }

        _log.Sync();
        // Remove the prefix only after the sync: the mark that replaces it must be durable (N-1).
        if (cut is not null)
            _log.RemovePrefix(cut.Index);
        Release();
        _consensus.Flush();
        _rests = _consensus.Waiting == 0;
        meter.EndBatch();
    }

    private void SendAppend(RaftMessage append, LogIndex last)
    {
        if (append.Entries.IsEmpty && append.Index < last)
        {
            var read = new List<LogEntry>();
            while (append.Index + (ulong)read.Count < last)
                _log.ReadSome(append.Index.Next + (ulong)read.Count, last, read);
            var entries = read.ToArray();
            Count(entries);
            append = append with { Entries = entries };
        }

        _consensus.Post(ConsensusMessage.Of(new ConsensusEvent.AppendSent(append.To, IsLost: !_sender.Send(append))));
    }

    private void Count(LogEntry[] entries)
    {
        long bytes = 0;
        foreach (ref readonly var entry in entries.AsSpan())
            bytes += entry.CostBytes;
        meter.CountBytes(bytes);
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
