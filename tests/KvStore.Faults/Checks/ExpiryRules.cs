using KvStore.Primitives;
using KvStore.Protocol.Mvcc;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// Checks that a key that was put with a time to live exists for at least that time, also if the put had no answer, and
/// also if an earlier put of the key expires meanwhile. The time counts from the start of the call until the client
/// that watches all keys sees the deletion, so a slow machine cannot break the rule.
/// </summary>
internal sealed class ExpiryRules(EventHistory events, Evidence evidence)
{
    private readonly Dictionary<long, Entry> _puts = [];

    public void OnAsked(Entry put) => _puts.Add(put.Call, put);

    public void OnWitnessed(Entry entry, IEnumerable<Event> witnessed)
    {
        foreach (var happened in witnessed)
        {
            var key = happened.Kv.Key.ToStringUtf8();
            if (happened.Type == Event.Types.EventType.Delete && Keys.Has(key, Keys.Expiring))
                MustHaveLivedLongEnough(events.LastChange(key, new Revision(happened.Kv.ModRevision))!, entry.Micros);
        }
    }

    private void MustHaveLivedLongEnough(EventHistory.Change deletion, long endMicros)
    {
        // Skip a value that no call wrote: PutRules reports it.
        if (!_puts.Remove(Keys.WriterOf(deletion.Previous!.KeyValue.Value), out var put))
            return;
        evidence.Add(put);
        evidence.Add(deletion);
        var missingMicros = put.Micros + (Keys.ExpirySeconds * 1_000_000) - endMicros;
        if (missingMicros > 0)
            evidence.Fail($"{deletion.Key} expired at least {missingMicros / 1000} ms too early");
        evidence.Sometimes(Cases.ExpiredKey);
    }
}
