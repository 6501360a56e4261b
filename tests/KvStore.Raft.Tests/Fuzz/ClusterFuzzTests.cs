namespace KvStore.Raft.Tests;

/// <summary>
/// Many short random runs of small clusters check R11, R14, R17, R19 and the guarantees in the Raft paper's figure 3.
/// </summary>
public sealed class ClusterFuzzTests(ITestOutputHelper output)
{
    private const int StepsPerSeed = 50_000;

    // At worst, a cluster replicates one entry in each round. The logs have fewer entries than this.
    private const int RecoveryRounds = 3_000;

    // The ranges include the regression seeds 13, 21, 1021, 2010 and 2039.
    [Theory]
    [InlineData(10, 15)]
    [InlineData(1010, 15)]
    [InlineData(2010, 30)]
    public void Cluster_Disturbed_KeepsItsPromisesAndRecovers(int firstSeed, int seeds)
    {
        var total = new FuzzCounts();
        for (var seed = firstSeed; seed < firstSeed + seeds; seed++)
            total.Add(RunSeed((ulong)seed));

        output.WriteLine(total.ToString());
        // Each minimum is about half of the count that was measured for these seeds (C18).
        total.Delivered.Should().BeGreaterThan(2_000 * seeds, total.ToString());
        total.Applied.Should().BeGreaterThan(200 * seeds, total.ToString());
        total.ReadsAnswered.Should().BeGreaterThan(10 * seeds, total.ToString());
        total.MembershipChanges.Should().BeGreaterThan(2 * seeds, total.ToString());
        total.Restarts.Should().BeGreaterThan(5 * seeds, total.ToString());
        (total.Dropped > 100 * seeds && total.Duplicated > 50 * seeds).Should().BeTrue(total.ToString());
        total.SnapshotsInstalled.Should().BeGreaterThan(seeds, total.ToString());
    }

    // Set KVSTORE_RAFT_SEEDS=first:count for a long run.
    [Fact]
    public void Cluster_DisturbedByAskedSeeds_KeepsItsPromisesAndRecovers()
    {
        var range = Environment.GetEnvironmentVariable("KVSTORE_RAFT_SEEDS")?.Split(':').Select(ulong.Parse).ToArray()
            ?? [3001, 5];
        var failures = new List<string>();
        for (var seed = range[0]; seed < range[0] + range[1]; seed++)
        {
            try
            {
                RunSeed(seed);
            }
            catch (InvalidOperationException e)
            {
                failures.Add(e.Message);
            }
        }

        failures.Count.Should().Be(0, $"{failures.Count} failed: " + string.Join('\n', failures.Take(5)));
    }

    private static FuzzCounts RunSeed(ulong seed)
    {
        var cluster = new FuzzedCluster(seed);
        try
        {
            cluster.Disturb(StepsPerSeed);
            cluster.Recover(RecoveryRounds).Should().BeTrue("the cluster did not recover");
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"seed {seed}: {e.Message}\n{cluster.Describe()}", e);
        }

        return cluster.Counts;
    }
}
