namespace KvStore.Faults;

/// <summary>The faults that a run can inject. See docs/internals/testing/faults.md.</summary>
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
    DamagedStore,
}
