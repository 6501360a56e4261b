namespace KvStore.Client;

/// <summary>
/// The watches that wait for progress on one connection of a stream. A member answers for the whole stream, and the
/// answer does not say to which request. An answer to an earlier request may be older than the watch, so each watch
/// skips as many answers as were open when it asked.
/// </summary>
internal sealed class ProgressRequests
{
    /// <summary>
    /// Members drop and join requests, so without a limit the number of open ones would only grow. A guess.
    /// </summary>
    private const int OpenMax = 16;

    private readonly Dictionary<Subscription, (int Skips, bool AsksAgain)> _waiting = [];
    private int _open;

    public IReadOnlyCollection<Subscription> Waiting => _waiting.Keys;

    /// <summary>True if a request must be sent now.</summary>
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

    /// <summary>The watches that this answer is for.</summary>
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
