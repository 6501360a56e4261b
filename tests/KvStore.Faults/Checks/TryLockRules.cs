using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// Checks <c>TryLockAsync</c>. As in etcd, the contenders for a lock queue up as keys under its prefix. A call may get
/// the lock only if its key was first in that queue. It may give up only if some key was queued behind another during
/// the call.
/// </summary>
internal sealed class TryLockRules(EventHistory events, Evidence evidence)
{
    /// <param name="call">The call, whose request is recorded as a read of the lock's queue.</param>
    /// <param name="at">A revision after the end of the call.</param>
    /// <param name="response">Contains the key that holds the lock, or no key if the call gave up.</param>
    public void OnAnswered(OpenCall call, Revision at, RangeResponse response)
    {
        var queue = ((RangeRequest)call.Asked.Message!).Key.ToStringUtf8();
        var changes = ChangesOf(queue, call.HeardBefore, at);
        if (response.Kvs is [var holder])
        {
            var key = holder.Key.ToStringUtf8();
            if (!changes.Any(change => FirstIn(queue, change.At.Main) == key))
                evidence.Fail($"{key} got its lock, but was not the first in the queue by revision {at}");
            return;
        }

        if (!changes.Any(change => !change.IsDelete && FirstIn(queue, change.At.Main) != change.Key))
            evidence.Fail($"the lock {queue} was called taken, but nobody had to wait for it by revision {at}");
        evidence.Sometimes(Cases.TakenLock);
    }

    private IEnumerable<EventHistory.Change> ChangesOf(string queue, Revision after, Revision upTo)
    {
        var position = events.PositionOf(after.Next);
        while (events.At(position++) is { } change && change.At.Main <= upTo)
        {
            if (!Keys.Has(change.Key, queue))
                continue;
            evidence.Add(change);
            yield return change;
        }
    }

    private string? FirstIn(string queue, Revision at) =>
        events.StateAt(queue, Keys.EndOf(queue), at).MinBy(static place => place.KeyValue.CreateRevision)?.Key;
}
