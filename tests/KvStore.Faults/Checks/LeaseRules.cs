using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// Checks that a lease's keys are deleted together and permanently and, unless the lease is revoked, not before its TTL
/// has passed. The time counts from the start of the grant or renewal until the client that watches all keys sees the
/// deletion, so a slow machine cannot break the rule.
/// </summary>
internal sealed class LeaseRules(EventHistory events, Evidence evidence)
{
    private readonly Dictionary<long, Lease> _leases = [];

    public void OnRevokeAsked(long id) => LeaseOf(id).MayBeRevoked = true;

    public void OnPromised(long id, Entry asked, long seconds)
    {
        var lease = LeaseOf(id);
        var untilMicros = asked.Micros + (seconds * 1_000_000);
        if (seconds <= 0 || untilMicros <= lease.PromisedUntilMicros)
            return;
        lease.PromisedUntilMicros = untilMicros;
        lease.PromisedTo = asked;
        MustKeepPromise(id, lease);
    }

    public void OnWitnessed(Entry entry, IEnumerable<Event> witnessed)
    {
        foreach (var happened in witnessed)
        {
            var key = happened.Kv.Key.ToStringUtf8();
            if (Keys.Has(key, Keys.Leased))
                OnChange(entry, events.LastChange(key, new Revision(happened.Kv.ModRevision))!);
        }
    }

    public void MustHaveNoKeys(long id, Revision at)
    {
        if (events.StateAt(Keys.OfLease(id), Keys.EndOf(Keys.OfLease(id)), at).FirstOrDefault() is not { } left)
            return;
        evidence.Add(left);
        evidence.Fail($"lease {id} has ended by revision {at}, but {left.Key} is still there");
    }

    private void OnChange(Entry entry, EventHistory.Change change)
    {
        var id = (change.IsDelete ? change.Previous! : change).KeyValue.Lease;
        var lease = LeaseOf(id);
        if (lease.End is not null && lease.End.At.Main < change.At.Main)
        {
            evidence.Add(lease.End);
            evidence.Fail($"lease {id} ended at revision {lease.End.At.Main}, and has a key at {change.At.Main}");
        }

        if (!change.IsDelete || lease.End is not null)
            return;
        lease.End = change;
        lease.EndMicros = entry.Micros;
        MustHaveNoKeys(id, change.At.Main);
        MustKeepPromise(id, lease);
        if (!lease.MayBeRevoked)
            evidence.Sometimes(Cases.ExpiredLease);
    }

    private void MustKeepPromise(long id, Lease lease)
    {
        if (lease.End is null || lease.MayBeRevoked || lease.EndMicros >= lease.PromisedUntilMicros)
            return;
        evidence.Add(lease.PromisedTo);
        evidence.Add(lease.End);
        evidence.Fail($"lease {id} ended at least {(lease.PromisedUntilMicros - lease.EndMicros) / 1000} ms too early");
    }

    private Lease LeaseOf(long id) => _leases.TryGetValue(id, out var lease) ? lease : _leases[id] = new Lease();

    private sealed class Lease
    {
        public bool MayBeRevoked { get; set; }

        public long PromisedUntilMicros { get; set; }

        public Entry? PromisedTo { get; set; }

        /// <summary>The first deletion of one of the lease's keys, which marks the lease's end.</summary>
        public EventHistory.Change? End { get; set; }

        public long EndMicros { get; set; }
    }
}
