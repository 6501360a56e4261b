using KvStore.RocksDb;

namespace KvStore.Mvcc.Tests;

/// <summary>Compares the store with a naive model under random operations. The seed reproduces a failure.</summary>
public sealed class MvccStoreModelTests
{
    public static TheoryData<ulong, int> Seeds()
    {
        var seeds = new TheoryData<ulong, int>();
        for (ulong seed = 1; seed <= 6; seed++)
            seeds.Add(
                seed,
                seed % 3 == 0 ? 6
                    : seed % 3 == 1 ? 60
                    : 400
            );
        return seeds;
    }

    /// <summary>
    /// M13, M14, M17: reads through the writer and through read views must match the model. Some views stay open across
    /// many batches and compactions.
    /// </summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void Store_RandomOperations_AnswersAsTheModel(ulong seed, int keys)
    {
        var script = new StoreScript(seed, keys);
        for (var step = 0; step < 400; step++)
            script.Step();
    }

    /// <summary>
    /// M8, M10: a restart at any point finds the same history. A compaction that the restart interrupts still ends in
    /// the same state.
    /// </summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void Store_RestartedAtRandomPoints_AnswersAsTheModel(ulong seed, int keys)
    {
        var script = new StoreScript(seed + 1000, keys);
        for (var restarts = 0; restarts < 12; restarts++)
        {
            for (var step = script.Prng.Below(40); step > 0; step--)
                script.Step();
            script.Restart();
        }
    }

    /// <summary>
    /// M9, M10: once all read views are closed and a compaction has finished, the index and the store hold exactly the
    /// versions that it must keep.
    /// </summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void Store_AtRest_HoldsExactlyWhatSurvives(ulong seed, int keys)
    {
        var script = new StoreScript(seed + 2000, keys);
        for (var rounds = 0; rounds < 10; rounds++)
        {
            for (var step = 0; step < 40; step++)
                script.Step();
            if (script.Prng.Chance(1, 3))
                script.Restart();
            script.CloseViews();
            script.SettleAndCompare();
        }
    }

    /// <summary>Runs the random operations on RocksDB instead of the simulated store.</summary>
    [Theory]
    [InlineData(1, 6)]
    [InlineData(2, 60)]
    [InlineData(3, 400)]
    public void Store_OnRocksDb_AnswersAsTheModel(ulong seed, int keys)
    {
        var directory = Directory.CreateTempSubdirectory("kvstore-mvcc-");
        try
        {
            var script = new StoreScript(
                seed,
                keys,
                new RocksOrderedStoreProvider(new RocksStoreOptions()),
                directory.FullName
            );
            for (var round = 0; round < 5; round++)
            {
                for (var step = 0; step < 60; step++)
                    script.Step();
                script.Restart();
                script.CloseViews();
                script.SettleAndCompare();
            }

            script.Disk.Dispose();
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
