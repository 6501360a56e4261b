using KvStore.Simulation;

namespace KvStore.Wal.Tests;

/// <summary>
/// Simulates clusters of only consensus, log and disk (D4, D7, D9 and the R rows of testing/failures.md). Reproduce a
/// failure with <c>./build.sh simulate --raft --seed N --lines</c>.
/// </summary>
public sealed class ReplicaRunTests
{
    /// <summary>The hundred seeds from here on reach the rarest case: a state that is ahead of its log.</summary>
    private const ulong FirstSeed = 101;
    private const ulong Seeds = 100;

    /// <summary>
    /// C18: the seeds must pass and also reach the minimum coverage. Some run twice, and must give the same transcript.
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
