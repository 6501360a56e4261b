using KvStore.Node;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// The place for the temporary files of a recovery, inside the data directory. It is created by its first user.
/// </summary>
internal sealed class ScratchDirectory : IDisposable
{
    public ScratchDirectory(NodeOptions member)
    {
        Directories = new NodeOptions { DataDirectory = PathIn(member) };
        // Delete what a killed run has left.
        Dispose();
    }

    public NodeOptions Directories { get; }

    /// <summary>The suffix tells this folder from one that the operator has made.</summary>
    public static string PathIn(NodeOptions member) => member.DataDirectory + "/recovering" + SmallFiles.Staged;

    public void Dispose() => new OsFileSystem().DeleteDirectory(Directories.DataDirectory);
}
