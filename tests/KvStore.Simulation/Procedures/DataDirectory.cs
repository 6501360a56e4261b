using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>The files and the stores of one member.</summary>
internal sealed record DataDirectory(SimulatedDisk Disk, SimulatedStoreProvider Stores)
{
    public static DataDirectory Empty(Prng chance, NodeOptions options)
    {
        var disk = new SimulatedDisk(chance.Fork());
        disk.CreateDirectory(options.DataDirectory);
        disk.SyncDirectory("/");
        return new DataDirectory(disk, new SimulatedStoreProvider(chance.Fork(), new SimulatedStoreOptions()));
    }

    /// <summary>Returns a point-in-time copy, like a snapshot of the machine.</summary>
    public DataDirectory Copy() => new(Disk.Copy(), Stores.Copy());
}
