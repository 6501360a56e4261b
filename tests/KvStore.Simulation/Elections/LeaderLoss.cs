namespace KvStore.Simulation;

/// <summary>How a leader is lost.</summary>
public enum LeaderLoss
{
    /// <summary>All packets are silently dropped, as with a cut cable, a firewall or a frozen machine.</summary>
    CutOff,

    /// <summary>The leader's process ends, which closes its connections.</summary>
    Ended,

    /// <summary>
    /// Followers cannot connect to the leader, but its connections to them work, as with a failed proxy or a closed
    /// port.
    /// </summary>
    OutOfReach,
}
