using KvStore.Testing;

namespace KvStore.Raft.Tests;

/// <summary>
/// Each file in testdata is a script with its expected output. Set KVSTORE_REWRITE=1 to accept the actual output.
/// </summary>
public sealed class RaftScriptTests
{
    private const string Project = "KvStore.Raft.Tests";

    public static TheoryData<string> Files => [.. Transcript.FilesOf(Project)];

    [Theory]
    [MemberData(nameof(Files))]
    public void Script_Run_GivesItsTranscript(string file) =>
        Transcript.Run(Transcript.PathOf(Project, file), new ScriptedCluster().Run);

    // Without this check, the suite would pass if it found no scripts (C18).
    [Fact]
    public void Scripts_InTestdata_AreAtLeastForty() =>
        Transcript.FilesOf(Project).Count().Should().BeGreaterThanOrEqualTo(40);
}
