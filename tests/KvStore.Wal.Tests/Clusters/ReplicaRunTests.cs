using KvStore.Simulation;

namespace KvStore.Wal.Tests;

/// <summary>
/// Simulates clusters whose members consist only of raft, the write-ahead log and a disk (D4, D7, D9 and the R rows of
/// testing/failures.md). Reproduce a failure with <c>./build.sh simulate --raft --seed N --lines</c>.
/// </summary>
public sealed class ReplicaRunTests
{
    /// <summary>
    /// The hundred seeds that start here include the rarest case: a crash leaves a member with an installed snapshot
    /// that its log has not recorded.
    /// </summary>
    private const ulong FirstSeed = 101;
    private const ulong Seeds = 100;

    /// <summary>
    /// C18: every simulation seed must pass, and together the seeds must reach each required situation often enough.
    /// Some seeds run twice, to check that the simulation is deterministic.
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
