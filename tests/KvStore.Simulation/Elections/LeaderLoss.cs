namespace KvStore.Simulation;

/// <summary>How a leader is lost.</summary>
public enum LeaderLoss
{
    /// <summary>
    /// Nothing gets through any more, and nobody is told: a cable, a firewall, a machine that stands still.
    /// </summary>
    CutOff,

    /// <summary>Its connections are closed: a process that ended.</summary>
    Ended,

    /// <summary>
    /// The others cannot connect to it, but its own connections to them work: a proxy or a port that is gone.
    /// </summary>
    OutOfReach,
}
