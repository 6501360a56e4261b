namespace KvStore.Simulation;

/// <summary>
/// The minimum count of every procedure, fault and check in a hundred seeds of <see cref="ProcedureRun"/>. Each is at
/// most a quarter of the average, so chance alone hardly fails the check, but a step that no longer occurs does.
/// </summary>
public static class ProcedureMinimums
{
    private const int AnsweredPerSeed = 15;

    private static readonly Dictionary<string, int> _always = new()
    {
        // The operator's procedures.
        ["occasion: a drill"] = 12,
        ["occasion: a site is cut off"] = 10,
        ["occasion: a disaster"] = 12,
        ["procedure: a voter is recovered"] = 14,
        ["procedure: a learner is recovered"] = 1,
        ["procedure: a replica is recovered"] = 3,
        ["procedure: a new cluster is forced"] = 3,
        ["procedure: a snapshot is restored on a voter"] = 4,
        ["procedure: a restore keeps read replicas"] = 5,
        ["procedure: a member is replaced"] = 6,
        ["procedure: a member is added as Voter"] = 12,
        ["procedure: a member is added as Learner"] = 20,
        ["procedure: a member is added as Replica"] = 30,
        // The injected faults.
        ["a process ended: crashed in a call of the disk"] = 5,
        ["a process ended: storage failed"] = 4,
        ["fault: power lost"] = 60,
        ["fault: cut one way"] = 8,
        ["fault: cut both ways"] = 8,
        ["fault: frame dropped"] = 600,
        ["fault: process paused"] = 18,
        ["SnapshotInstalled"] = 35,
        // The cases that the checkers examined.
        ["a majority worked beside members of another cluster"] = 30,
        ["acknowledged writes were found"] = 30,
        ["inherited writes were found"] = 60,
        ["a member of another cluster was refused: LeftBehind"] = 600,
        ["a member of another cluster was refused: OtherHistory"] = 100,
        ["a straggler refused to serve"] = 12,
        ["a member of a lost cluster said that it has no leader"] = 25,
        ["a member without a vote said that it has lost its leader"] = 30,
    };

    private static readonly Dictionary<string, int> _withArchive = new(_always)
    {
        ["procedure: the archive is restored"] = 8,
        ["fault: archive's store is down"] = 7,
        ["fault: archive's store is full"] = 5,
        ["fault: archive's threads hang"] = 12,
        ["fault: upload lost"] = 8,
        ["archive: a member answered Changes"] = 1,
        ["archive: InheritedUploaded"] = 50,
        ["a gap was one that no member could fill"] = 1,
        ["a restored state was compared"] = 30,
        ["a recovered history was complete"] = 10,
        ["the end of a recovered history was refused"] = 4,
    };

    private static readonly Dictionary<string, int> _withWrongDirectories = new()
    {
        ["a directory was refused again: RolledBack"] = 60,
        ["a directory was refused again: Wiped"] = 100,
        ["a directory was refused again: Swapped"] = 150,
        ["a directory was refused again: Cloned"] = 50,
        ["a directory was refused again: Overtaken"] = 4,
        ["a fence fell: Reverted"] = 10,
        ["a learner was forgotten"] = 1,
        ["machines served that were reverted in turn"] = 2,
        ["a member was added again in its fenced directory"] = 1,
        ["a member of another cluster was refused: OtherCluster"] = 100,
        ["a member of another cluster was refused: OtherHistory"] = 200,
        ["state Auto: Wait"] = 100,
        ["state Existing: Start"] = 15,
        ["state New: Refuse"] = 25,
        ["acknowledged writes were found"] = 100,
    };

    public static SeedReport NewReportWithWrongDirectories() => new(_withWrongDirectories, AnsweredPerSeed);

    public static SeedReport NewReport() => new(_always, AnsweredPerSeed);

    public static SeedReport NewReportWithArchive() => new(_withArchive, AnsweredPerSeed);
}
