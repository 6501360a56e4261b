using KvStore.Simulation;

namespace KvStore.Node.Tests;

/// <summary>
/// Simulates an operator who recovers, restores and replaces members during faults. These tests run a few seeds;
/// <c>./build.sh soak procedures proc-archive</c> runs many. A failing seed is reproduced by <c>./build.sh simulate
/// --procedures [--archive] --seed N --lines</c>.
/// </summary>
public sealed class ProcedureRunTests
{
    [Fact]
    public void Seeds_WithRecoveriesAndRestores_KeepEachMajorityWorking() =>
        Reached(seeds: 8, static seed => ProcedureRun.Run(seed))
            .Should()
            .Contain([
                "procedure: a voter is recovered",
                "a majority worked beside members of another cluster",
                "inherited writes were found",
                "a straggler refused to serve",
                "a member without a vote said that it has lost its leader",
            ]);

    [Fact]
    public void Seeds_WithAnArchive_ArchiveWhatMembersStillHave() =>
        Reached(seeds: 4, static seed => ProcedureRun.RunWithArchive(seed))
            .Should()
            .Contain(["archive: InheritedUploaded", "a restored state was compared"]);

    /// <summary>Reproduce a failing seed with <c>./build.sh simulate --directories --seed N --lines</c>.</summary>
    [Fact]
    public void Seeds_WithWrongDirectories_KeepEachRefusedOneOut() =>
        Reached(seeds: 24, static seed => ProcedureRun.RunWithWrongDirectories(seed))
            .Should()
            .Contain([
                "a directory was refused again: RolledBack",
                "a directory was refused again: Wiped",
                "a directory was refused again: Swapped",
                "a directory was refused again: Cloned",
                "a directory was refused again: Overtaken",
                "machines served that were reverted in turn",
                "a stranger ran at a member's address",
                "state Auto: Wait",
            ]);

    [Fact]
    public void WipedVoter_BesideAFounderThatHasNeverRun_GetsItsDataBack() =>
        ProcedureRun.RunWithWrongDirectories(3120).Failure.Should().BeNull();

    [Fact]
    public void OlderCopy_WhoseObjectorHasForgotten_WaitsUntilAMajorityHasEachWrite() =>
        ProcedureRun.RunWithWrongDirectories(1683).Failure.Should().BeNull();

    [Fact]
    public void MemberLeftOutOfARestore_AdmitsNoMemberThatTheRestoredClusterAdds() =>
        ProcedureRun.Run(3997).Failure.Should().BeNull();

    private static List<string> Reached(int seeds, Func<ulong, RunResult> run)
    {
        var results = Enumerable.Range(1, seeds).Select(seed => run((ulong)seed)).ToList();
        results.Should().OnlyContain(result => result.Failure == null);
        run(1).TranscriptHash.Should().Be(results[0].TranscriptHash);
        return [.. results.SelectMany(static result => result.Reached.Keys)];
    }
}
