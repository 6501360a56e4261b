namespace KvStore.Node.Tests;

/// <summary>How a leader is lost.</summary>
internal enum LeaderLoss
{
    /// <summary>All packets are silently dropped, as with a cut cable, a firewall or a frozen machine.</summary>
    CutOff,

    /// <summary>The leader's process ends, which closes its connections.</summary>
    Ended,
}
