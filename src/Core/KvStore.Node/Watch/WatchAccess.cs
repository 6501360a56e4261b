using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Decides whether a watcher's owner may still read its keys. Owned by the Watch lane, which checks all watchers when
/// the auth state has changed, and so needs no check for an event.
/// </summary>
/// <param name="announced">
/// Returns the newest auth state. It is never older than a revision that the lane can know of (N-7).
/// </param>
internal sealed class WatchAccess(Func<AuthTable> announced)
{
    private AuthTable _table = AuthTable.Empty;

    /// <summary>Takes over the newest auth state. True if it is new, and may deny something.</summary>
    public bool TryAdvance()
    {
        var newest = announced();
        if (ReferenceEquals(newest, _table))
            return false;
        _table = newest;
        return newest.IsEnabled;
    }

    public bool Allows(CallOwner? owner, in KeyInterval range)
    {
        if (!_table.IsEnabled)
            return true;
        if (owner?.In(_table) is null)
            return false;
        ReadOnlySpan<byte> end = range.IsOpenEnded ? [0] : range.To;
        return _table.AccessOf(owner.AsCallerIn(_table)).CheckRead(range.From, end) is null;
    }

    /// <summary>
    /// Lists the stream's watchers that are no longer allowed. The others follow their user's new password, by which
    /// that user is recognized after a snapshot.
    /// </summary>
    public void Review(WatchStream stream, List<WatcherState> denied)
    {
        foreach (var watcher in stream.Watchers.Values)
        {
            watcher.Owner = watcher.Owner?.In(_table);
            if (!Allows(watcher.Owner, watcher.Range.Range))
                denied.Add(watcher);
        }
    }
}
