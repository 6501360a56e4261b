namespace KvStore.Faults;

/// <summary>docs/internals/testing/faults.md describes each.</summary>
internal enum FaultKind
{
    Kill,
    KillAll,
    KillProxy,
    Freeze,
    Partition,
    OneWayPartition,
    PacketLoss,
    PeerResets,
    ClientLinks,
    SlowDns,
    Replacement,
    RollingRestart,
    PowerCut,
    FlippedBits,
}
