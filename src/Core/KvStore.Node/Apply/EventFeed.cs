using KvStore.Mvcc;
using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Sends the events of each batch to the Watch lane, or drops them if that lane is full or stalled, because queued
/// events keep their values in memory. The Watch lane notices the gap, and reads those events from the store. Owned by
/// the Apply lane.
/// </summary>
internal sealed class EventFeed(NodeOptions options, Outbox<WatchMessage> watch, WorkMeter watchMeter)
{
    private long _watchBatches;
    private long _bytesSince;

    public void Send(CommittedBatch committed, long bytes)
    {
        var batches = watchMeter.Reading.Batches;
        if (batches != _watchBatches)
        {
            _watchBatches = batches;
            _bytesSince = 0;
        }
        var hasEvents = committed.After != committed.Before;
        var hasRoom = _bytesSince <= options.BacklogBytesMax;
        if (hasEvents && hasRoom && watch.TryPost(WatchMessage.Committed(committed)))
            _bytesSince += bytes;
    }
}
