using KvStore.Testing;

namespace KvStore.Wal.Tests;

/// <summary>
/// Each file in testdata is a script with its expected output. Set KVSTORE_REWRITE=1 to accept the actual output.
/// </summary>
public sealed class WalScriptTests
{
    private const string Project = "KvStore.Wal.Tests";

    public static TheoryData<string> Files => [.. Transcript.FilesOf(Project)];

    [Theory]
    [MemberData(nameof(Files))]
    public void Script_Run_GivesItsTranscript(string file) =>
        Transcript.Run(Transcript.PathOf(Project, file), new ScriptedLog().Run);
}
