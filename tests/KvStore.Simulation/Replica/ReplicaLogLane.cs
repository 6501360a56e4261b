using KvStore.Platform;
using KvStore.Wal;

namespace KvStore.Simulation;

/// <summary>
/// The simulated thread that owns a replica's write-ahead log. It writes a batch, syncs once, and then sends the
/// messages that waited for the sync.
/// </summary>
internal sealed class ReplicaLogLane(RaftReplica replica, WriteAheadLog log, DurableLog durable) : ILaneHandler<LogWork>
{
    public void Handle(ReadOnlySpan<LogWork> batch)
    {
        LogWork.Start? cut = null;
        foreach (var work in batch)
        {
            switch (work)
            {
                case LogWork.Append append:
                    log.Append(append.HardState, append.Entries);
                    durable.OnAppended(append.Entries);
                    break;
                case LogWork.Start start:
                    log.MarkSnapshot(start.Snapshot.Index, start.Snapshot.Term);
                    durable.OnMark(start.Snapshot.Index, start.Snapshot.Term);
                    if (start.RemovePrefix)
                        cut = start;
                    break;
            }
        }

        log.Sync();
        durable.OnSynced();
        foreach (var work in batch)
        {
            if (work is not LogWork.Append append)
                continue;
            foreach (var message in append.AfterSync)
                replica.Send(message);
            if (append.Mark is { } mark)
                replica.MustPost(new ReplicaMessage.Persisted(mark));
        }

        if (cut is not null)
            log.RemovePrefix(cut.Snapshot.Index);
    }
}
