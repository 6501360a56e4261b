namespace KvStore.Client;

/// <summary>
/// The watches that await a progress notification on one connection. A response covers the whole stream and does not
/// name its request. A response to an earlier request may predate the watch, so each watch skips as many responses as
/// were pending when it asked.
/// </summary>
internal sealed class ProgressRequests
{
    /// <summary>
    /// Caps the count of unanswered progress requests. Members drop and merge requests, so the count would otherwise
    /// grow for ever. The value is a guess.
    /// </summary>
    private const int OpenMax = 16;

    private readonly Dictionary<Subscription, (int Skips, bool AsksAgain)> _waiting = [];
    private int _open;

    public IReadOnlyCollection<Subscription> Waiting => _waiting.Keys;

    /// <summary>Adds a waiting watch. True if a progress request must be sent now.</summary>
    public bool Add(Subscription watch)
    {
        _waiting[watch] = _waiting.TryGetValue(watch, out var known)
            ? (known.Skips, AsksAgain: true)
            : (_open, AsksAgain: false);
        return _waiting.Count == 1 && !_waiting[watch].AsksAgain;
    }

    public bool Contains(Subscription watch) => _waiting.ContainsKey(watch);

    public void Remove(Subscription watch) => _waiting.Remove(watch);

    public void OnSent() => _open = Math.Min(_open + 1, OpenMax);

    /// <summary>Counts a progress response, and returns the watches that it answers.</summary>
    public List<Subscription> OnAnswer()
    {
        _open = Math.Max(_open - 1, 0);
        var answered = new List<Subscription>();
        foreach (var (watch, (skips, asksAgain)) in _waiting.ToList())
        {
            if (skips == 0)
                answered.Add(watch);
            if (skips > 0 || asksAgain)
                _waiting[watch] = skips > 0 ? (skips - 1, asksAgain) : (_open, false);
            else
                _waiting.Remove(watch);
        }

        return answered;
    }
}
