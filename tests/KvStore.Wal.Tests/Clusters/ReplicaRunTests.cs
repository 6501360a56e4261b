using KvStore.Simulation;

namespace KvStore.Wal.Tests;

/// <summary>
/// Clusters of consensus, log and disk in the simulated world (D4, D7, D9, R-rows of consensus). A failing seed is
/// reproduced by <c>./build.sh simulate --raft --seed N --lines</c>.
/// </summary>
public sealed class ReplicaRunTests
{
    /// <summary>The hundred in which the rarest path, a state ahead of its log, is taken.</summary>
    private const ulong FirstSeed = 101;
    private const ulong Seeds = 100;

    /// <summary>
    /// C18: the run also has to have done something: calls answered, members ended, every rare path taken. A sample of
    /// the seeds gives the same transcript a second time.
    /// </summary>
    [Fact]
    public void ManySeeds_FaultsOfEveryKind_SafeAndLiveAndNotIdle()
    {
        var report = ReplicaMinimums.NewReport();
        for (ulong seed = FirstSeed; seed < FirstSeed + Seeds; seed++)
        {
            var result = ReplicaRun.Run(seed);
            (result.Failure is null).Should().BeTrue(result.ToString());
            if (seed % 20 == 0)
                AssertSame(result, ReplicaRun.Run(seed));
            report.Add(result);
        }

        report.Seeds.Should().Be((long)Seeds);
        report.Shortfalls.Should().BeEmpty();
    }

    private static void AssertSame(RunResult first, RunResult second)
    {
        second.TranscriptHash.Should().Be(first.TranscriptHash);
        second.Events.Should().Be(first.Events);
    }
}
