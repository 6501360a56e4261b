namespace KvStore.Node;

/// <summary>The calls that keep their order in a <see cref="FairQueue{T}"/>: those of a user on a connection.</summary>
public readonly record struct Flow(ClientName Client, string Connection)
{
    /// <summary>
    /// True for a connection's second flow, in which removals, such as the release of a lock, overtake the connection's
    /// other writes.
    /// </summary>
    public bool IsForRemovals { get; init; }
}

/// <summary>A user at an address. All flows of a client together get one share of a queue.</summary>
/// <param name="User">Empty without authentication.</param>
/// <param name="Address">The IP address; empty for a Unix socket.</param>
public readonly record struct ClientName(string User, string Address);
