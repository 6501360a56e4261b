using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// Collects the history entries that the current check uses, so that a failure shows only the conflicting calls.
/// </summary>
internal sealed class Evidence : IVerdict
{
    private readonly HashSet<long> _calls = [];
    private readonly HashSet<Revision> _revisions = [];
    private readonly List<Entry> _entries = [];

    /// <summary>How often each counted case occurred in the history.</summary>
    public SortedDictionary<string, long> Reached { get; } = new(StringComparer.Ordinal);

    public void Clear()
    {
        _calls.Clear();
        _revisions.Clear();
        _entries.Clear();
    }

    /// <summary>
    /// Adds a history entry to the evidence for a failure, with the other entries of its call. For a watch, adds only
    /// the entry and the request.
    /// </summary>
    public void Add(Entry? entry)
    {
        if (entry is null)
            return;
        _entries.Add(entry);
        _calls.Add(entry.Call);
    }

    /// <summary>
    /// Adds a change to the evidence for a failure: the watch event that reported the change, and the call that wrote
    /// it.
    /// </summary>
    public void Add(EventHistory.Change? change)
    {
        if (change is null)
            return;
        _revisions.Add(change.At.Main);
        _calls.Add(Keys.WriterOf(change.KeyValue.Value));
    }

    public void Fail(string what) => throw new ContradictionException(what);

    public void Sometimes(string path) => Reached[path] = Reached.GetValueOrDefault(path) + 1;

    /// <summary>
    /// Returns the history entries that show the failure. Each is preceded by the latest note on what the run did to
    /// the cluster, such as a fault.
    /// </summary>
    public IEnumerable<Entry> Select(IEnumerable<Entry> history)
    {
        Entry? note = null;
        foreach (var entry in history)
        {
            if (entry.Step == Step.Note)
            {
                note = entry;
            }
            else if (PartOf(entry) is { } part)
            {
                if (note is not null)
                    yield return note;
                note = null;
                yield return part;
            }
        }
    }

    private Entry? PartOf(Entry entry)
    {
        if (entry.Message is not WatchResponse response)
            return _calls.Contains(entry.Call) ? entry : null;
        if (_entries.Contains(entry))
            return entry;
        if (entry.Client != Entry.Witness)
            return null;
        var events = response
            .Events.Where(happened => _revisions.Contains(new Revision(happened.Kv.ModRevision)))
            .ToList();
        return events.Count == 0 ? null : entry with { Message = new WatchResponse { Events = { events } } };
    }
}

/// <summary>Ends a check at its first failure.</summary>
internal sealed class ContradictionException(string what) : Exception(what);
