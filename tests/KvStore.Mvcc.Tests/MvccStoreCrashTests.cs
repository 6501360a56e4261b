using KvStore.Platform;
using KvStore.Simulation;

namespace KvStore.Mvcc.Tests;

/// <summary>Compares the store with the model after crashes and failed writes.</summary>
public sealed class MvccStoreCrashTests
{
    /// <summary>
    /// M1, M2, M8, M10: a crash loses a suffix of the writes. The store must then hold exactly the state at its stored
    /// consistent index, and an unfinished compaction must resume from there.
    /// </summary>
    [Theory]
    [MemberData(nameof(MvccStoreModelTests.Seeds), MemberType = typeof(MvccStoreModelTests))]
    public void Store_CrashedAtRandomPoints_IsAtItsConsistentIndex(ulong seed, int keys)
    {
        var script = new StoreScript(seed + 3000, keys);
        for (var crashes = 0; crashes < 12; crashes++)
        {
            for (var step = script.Prng.Below(60); step > 0; step--)
                script.Step();
            script.Crash();
            if (script.Prng.Chance(1, 3))
            {
                script.CloseViews();
                script.SettleAndCompare();
            }
        }
    }

    /// <summary>
    /// M1, M5, M10: fails the first write, then the second, and so on, until a run succeeds. The write may be a batch
    /// of changes, the record of a compaction, or a deletion of compacted versions. Each restart must find the state at
    /// the stored consistent index.
    /// </summary>
    [Fact]
    public void Store_EachWriteFailsInTurn_RestartsAtItsConsistentIndex()
    {
        var failures = 0;
        for (var failing = 1; RunUntilWriteFails(failing); failing++)
            failures++;
        failures.Should().BeInRange(50, 200);
    }

    /// <summary>
    /// Runs random operations, and fails the store write with this number. Returns false if the run ended before that
    /// write.
    /// </summary>
    private static bool RunUntilWriteFails(int failing)
    {
        var writes = 0;
        var script = new StoreScript(
            seed: 77,
            keys: 12,
            new SimulatedStoreOptions
            {
                BeforeCall = call =>
                {
                    if (call == StoreCall.Write && ++writes == failing)
                        throw new StorageException(StorageFailure.Io, "this write fails");
                },
            }
        );
        try
        {
            for (var step = 0; step < 120; step++)
                script.Step();
            return false;
        }
        catch (StorageException)
        {
            script.Crash();
            for (var step = 0; step < 30; step++)
                script.Step();
            script.CloseViews();
            script.SettleAndCompare();
            return true;
        }
    }
}
