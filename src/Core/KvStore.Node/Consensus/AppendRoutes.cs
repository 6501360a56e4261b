using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Keeps the appends to each member in order. Those whose entries are only on disk go through the Log lane. Until it has sent them, later
/// appends to the same member take that way, too. Owned by the Consensus lane.
/// </summary>
internal sealed class AppendRoutes(Outbox<LogMessage> log)
{
    private readonly Dictionary<MemberId, int> _fromDisk = [];

    public void SendFromDisk(in RaftMessage append, LogIndex last)
    {
        _fromDisk[append.To] = _fromDisk.GetValueOrDefault(append.To) + 1;
        log.Post(new LogMessage.SendAppend(append, last));
    }

    /// <summary>False if the caller must send the message itself.</summary>
    public bool TrySendBehind(in RaftMessage message)
    {
        if (_fromDisk.Count == 0 || message.Kind != RaftMessageKind.Append || !_fromDisk.ContainsKey(message.To))
            return false;
        SendFromDisk(message, message.Index);
        return true;
    }

    public void OnSent(MemberId to)
    {
        if (--_fromDisk[to] == 0)
            _fromDisk.Remove(to);
    }
}
