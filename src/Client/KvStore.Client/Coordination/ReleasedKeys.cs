namespace KvStore.Client;

/// <summary>
/// The locks and elections that a session has left. A restore may bring their keys back, and only this record tells
/// them from the application's own keys with the session's lease. Not thread-safe.
/// </summary>
internal sealed class ReleasedKeys
{
    /// <summary>
    /// At least this many of the latest names are kept, and at most twice as many. That limits a session that locks
    /// ever new names to about two megabytes.
    /// </summary>
    private const int NamesMin = 10_000;

    private Dictionary<KvBytes, long> _newer = [];
    private Dictionary<KvBytes, long>? _older;

    /// <summary>The highest creation revision of all released keys, also of forgotten ones. Zero: none.</summary>
    public long CreatedMax { get; private set; }

    public void Add(KvBytes name, long created)
    {
        if (_newer.Count >= NamesMin)
        {
            _older = _newer;
            _newer = [];
        }

        _newer[name] = created;
        CreatedMax = Math.Max(CreatedMax, created);
    }

    /// <summary>The session has released all keys of this queue that were created up to the result.</summary>
    public long UpTo(KvBytes name) =>
        _newer.TryGetValue(name, out var created) ? created : _older?.GetValueOrDefault(name) ?? 0;
}
