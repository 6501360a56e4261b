using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// Runs the same contract as for RocksDB on the simulated store, so that the simulator behaves like the real store.
/// </summary>
public sealed class SimulatedStoreContractTests : OrderedStoreContract
{
    private int _directories;

    protected override IOrderedStoreProvider Provider { get; } =
        new SimulatedStoreProvider(new Prng(1), new SimulatedStoreOptions());

    protected override string NewDirectory() => $"store-{++_directories}";
}
