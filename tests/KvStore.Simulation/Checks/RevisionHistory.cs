using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Checks clients' requests and replies for linearizability. The revisions in the replies order the writes, so there is
/// no need to search for a valid order. (1) A call has no earlier revision than any call that ended before it began,
/// and a write has a later revision. (2) Each revision belongs to one write, and each written value to one revision.
/// (3) A read at a revision returns the key's last write up to that revision, among all puts and deletes that any
/// client observed. (4) Every acknowledged write has happened.
/// </summary>
public sealed class RevisionHistory
{
    private const ulong Deleted = 0;

    private readonly IVerdict _verdict;
    private readonly Dictionary<RequestId, (bool IsWrite, Revision HeardBefore)> _open = [];
    private readonly Dictionary<int, SortedDictionary<Revision, ulong>> _writes = [];
    private readonly Dictionary<Revision, int> _keyOf = [];
    private readonly Dictionary<ulong, Revision> _revisionOf = [];
    private readonly List<(int Key, Revision At, Revision Modified)> _sightings = [];
    private ulong _nextRequest;

    public RevisionHistory(IVerdict verdict) => _verdict = verdict;

    public long Asked { get; private set; }

    public long Answered { get; private set; }

    public int Waiting => _open.Count;

    /// <summary>The latest revision that any client has heard of.</summary>
    public Revision Heard { get; private set; } = new(1);

    public RequestId Begin(bool isWrite)
    {
        Asked++;
        var request = new RequestId(++_nextRequest);
        _open[request] = (isWrite, Heard);
        return request;
    }

    /// <summary>Forgets a request that was refused, failed or timed out. Its outcome is unknown.</summary>
    public void Forget(RequestId request) => _open.Remove(request);

    /// <summary>Checks the revision of a reply. Returns false if the client no longer waits for the reply.</summary>
    public bool OnAnswer(RequestId request, Revision at)
    {
        if (!_open.Remove(request, out var call))
            return false;
        Answered++;
        if (at < call.HeardBefore || (call.IsWrite && at == call.HeardBefore))
            _verdict.Fail(
                $"request {request} is answered as of revision {at}, but before it was asked somebody had heard of {call.HeardBefore}"
            );
        OnHeard(at);
        return true;
    }

    /// <summary>
    /// Records that a client has seen a revision, even in a possibly stale response such as an event.
    /// </summary>
    public void OnHeard(Revision at)
    {
        if (at > Heard)
            Heard = at;
    }

    public void OnDeleted(int key, Revision at) => Record(key, at, Deleted);

    public void OnWritten(int key, Revision at, ulong value)
    {
        if (!_revisionOf.TryAdd(value, at) && _revisionOf[value] != at)
            _verdict.Fail($"the value {value} was written at revision {_revisionOf[value]} and again at {at}");
        Record(key, at, value);
    }

    /// <summary>
    /// Records a read of a key at a revision. <paramref name="modified"/> is its mod revision, or zero if it is absent.
    /// </summary>
    public void OnSeen(int key, Revision at, Revision modified, ulong value)
    {
        if (modified > Revision.Zero)
            OnWritten(key, modified, value);
        _sightings.Add((key, at, modified));
    }

    /// <summary>
    /// Checks all recorded reads and writes. Call this at the end of the run, when all writes are known.
    /// </summary>
    public void CheckSightings(EventHistory events)
    {
        foreach (var (key, writes) in _writes)
        {
            foreach (var (revision, value) in writes)
                events.MustContain(revision, "k" + key, isDelete: value == Deleted);
        }

        foreach (var (key, at, modified) in _sightings)
        {
            if (modified == Revision.Zero || !_writes.TryGetValue(key, out var writes))
                continue;
            foreach (var (revision, value) in writes)
            {
                if (revision > at)
                    break;
                if (revision > modified)
                    _verdict.Fail(
                        $"key {key} as of revision {at} was seen as written at {modified}, but it was {(value == Deleted ? "deleted" : "written")} at {revision}"
                    );
            }
        }
    }

    private void Record(int key, Revision at, ulong value)
    {
        if (!_keyOf.TryAdd(at, key) && _keyOf[at] != key)
            _verdict.Fail($"revision {at} belongs to a write of key {_keyOf[at]} and of key {key}");
        if (!_writes.TryGetValue(key, out var writes))
            _writes[key] = writes = [];
        if (!writes.TryAdd(at, value) && writes[at] != value)
            _verdict.Fail($"key {key} has two values at revision {at}");
    }
}
