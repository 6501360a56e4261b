using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Wal;

namespace KvStore.Simulation;

/// <summary>
/// D4: checks that an applied entry, which may have been acknowledged, is on the disks of a majority of the voters. The
/// check opens each log as it would be after a power loss at this moment.
/// </summary>
public sealed class DurableQuorum(SimulatedWorld world, string walDirectory, WalOptions options)
{
    /// <summary>
    /// Durability is checked for only one in this many applied batches. Opening all members' logs costs as much as
    /// hundreds of entries, and a bug affects more than one batch.
    /// </summary>
    private const int BatchesPerCheck = 25;

    public void OnApplied(LogIndex index, IReadOnlyCollection<SimulatedDisk> voters, Prng chance)
    {
        if (voters.Count == 0 || !chance.Chance(1, BatchesPerCheck))
            return;
        world.Sometimes("the disks of a quorum were asked");
        var holders = 0;
        foreach (var disk in voters)
        {
            if (LastOnDisk(disk) >= index)
                holders++;
        }

        if (holders <= voters.Count / 2)
            world.Fail($"entry {index} is applied, and only {holders} of {voters.Count} voters have it on disk");
    }

    private LogIndex LastOnDisk(SimulatedDisk disk)
    {
        var found = disk.CopyOfDurable();
        if (!WriteAheadLog.Exists(found, walDirectory))
            return LogIndex.Zero;
        try
        {
            using var log = WriteAheadLog.Open(found, walDirectory, options, NoTrace.Instance, out _);
            return log.LastIndex;
        }
        catch (Platform.StorageException)
        {
            return LogIndex.Zero;
        }
    }
}
