namespace KvStore.Client;

/// <summary>
/// What a session knows about its key in one queue. The key's name is the same each time that the session enters, so
/// only its creation revision tells one use from the next. Thread-safe.
/// </summary>
/// <remarks>
/// A request with an unknown outcome may be applied at any later time (ADR 0043). So:
/// a deletion names the creation revision, and the session never holds a key for which it has sent a deletion.
/// after an entry with an unknown outcome, the session watches the key until it ends, and deletes it whenever
///   nobody uses it.
/// </remarks>
internal sealed class QueuePlace
{
    private readonly Lock _lock = new();
    private long _condemnedUpTo;
    private int _uses;
    private bool _isTaken;
    private bool _isGuarded;

    /// <summary>True if nobody uses the key, and no request about it may still be on its way.</summary>
    public bool IsSettled
    {
        get
        {
            lock (_lock)
                return _uses == 0 && !_isGuarded;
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

    /// <summary>Begins a use. <see cref="Release"/> and then <see cref="OnLeft"/> end it.</summary>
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

    /// <summary>Allows the next use, and the deletion of the key with this creation revision.</summary>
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

    /// <summary>Whether a deletion of the key with this creation revision may be on its way .</summary>
    public bool IsCondemned(long created)
    {
        lock (_lock)
            return created <= _condemnedUpTo;
    }

    /// <summary>
    /// Allows the deletion of a key that was found. False if the place is taken: its user then holds the key, or
    /// deletes it.
    /// </summary>
    public bool TryCondemn(long created)
    {
        lock (_lock)
        {
            if (!_isTaken)
                _condemnedUpTo = Math.Max(_condemnedUpTo, created);
            // Not even a revision below the mark is safe: after a restore, the user's new key has one.
            return !_isTaken;
        }
    }

    /// <summary>True for the first caller, which must start the watch of Q-2.</summary>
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
