namespace KvStore.Client;

/// <summary>
/// Tracks a session's key in the queue of one lock or election. The key's name never changes, so only its creation
/// revision tells its uses apart. Thread-safe.
/// </summary>
/// <remarks>
/// A request with an unknown outcome may be applied at any later time (ADR 0043). So:
/// a deletion names the creation revision, and the session never holds a key for which it has sent a deletion.
/// after a put with an unknown outcome, the session watches the key until the session ends, and deletes the key
///   whenever it is unused.
/// A restore may bring back a released key, whose creation revision is too low to be a fence. Q-1 covers that key, too.
/// </remarks>
/// <param name="condemnedUpTo">The highest creation revision of the keys that the session has released before.</param>
internal sealed class QueuePlace(long condemnedUpTo)
{
    private readonly Lock _lock = new();
    private long _condemnedUpTo = condemnedUpTo;
    private int _uses;
    private bool _isTaken;
    private bool _isGuarded;

    /// <summary>True if the key is unused, and no request for it can be in flight.</summary>
    public bool IsSettled
    {
        get
        {
            lock (_lock)
                return _uses == 0 && !_isGuarded;
        }
    }

    public long CondemnedUpTo
    {
        get
        {
            lock (_lock)
                return _condemnedUpTo;
        }
    }

    public bool IsTaken
    {
        get
        {
            lock (_lock)
                return _isTaken;
        }
    }

    public bool IsGuarded
    {
        get
        {
            lock (_lock)
                return _isGuarded;
        }
    }

    /// <summary>
    /// Reserves the key for one lock or campaign. Call <see cref="Release"/>, then <see cref="OnLeft"/>, when done.
    /// </summary>
    public bool TryTake()
    {
        lock (_lock)
        {
            if (_isTaken)
                return false;
            _uses++;
            _isTaken = true;
            return true;
        }
    }

    /// <summary>
    /// Ends the reservation, so the next lock or campaign can use the key. The key with this creation revision may now
    /// be deleted.
    /// </summary>
    public void Release(long created)
    {
        lock (_lock)
        {
            _isTaken = false;
            _condemnedUpTo = Math.Max(_condemnedUpTo, created);
        }
    }

    public void OnLeft()
    {
        lock (_lock)
            _uses--;
    }

    /// <summary>
    /// Whether a deletion of the key with this creation revision may be in flight, so the key must not be held.
    /// </summary>
    public bool IsCondemned(long created)
    {
        lock (_lock)
            return created <= _condemnedUpTo;
    }

    /// <summary>
    /// Marks a key that a late put created for deletion. False if a lock or campaign has reserved the key, and so will
    /// hold or delete it.
    /// </summary>
    public bool TryCondemn(long created)
    {
        lock (_lock)
        {
            if (!_isTaken)
                _condemnedUpTo = Math.Max(_condemnedUpTo, created);
            // Never delete a reserved key, even if its creation revision looks old: after a restore, new keys get low
            // revisions again.
            return !_isTaken;
        }
    }

    /// <summary>
    /// True for the first caller only. It must start the watch that deletes the key if a delayed put creates it.
    /// </summary>
    public bool TryGuard()
    {
        lock (_lock)
        {
            var isFirst = !_isGuarded;
            _isGuarded = true;
            return isFirst;
        }
    }
}
