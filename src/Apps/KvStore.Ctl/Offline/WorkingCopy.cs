using KvStore.Node;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// A writable, temporary copy of a stopped member's WAL and store, inside the data directory. SST files never change,
/// so they are only linked. The caller must keep the member from starting.
/// </summary>
internal sealed class WorkingCopy : IDisposable
{
    private readonly OsFileSystem _files = new();

    public WorkingCopy(NodeOptions member)
    {
        Directories = new NodeOptions { DataDirectory = PathIn(member) };
        // Delete any copy that a killed run has left.
        Dispose();
        try
        {
            Copy(member.WalDirectory, Directories.WalDirectory);
            Copy(member.StoreDirectory, Directories.StoreDirectory);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public NodeOptions Directories { get; }

    public static string PathIn(NodeOptions member) => member.DataDirectory + "/recovering";

    public void Dispose() => _files.DeleteDirectory(Directories.DataDirectory);

    private void Copy(string from, string to)
    {
        _files.CreateDirectory(to);
        // Skip LOCK: closing it after copying would release this process's lock on it.
        foreach (var name in _files.List(from).Where(static name => name is not ("LOCK" or "lost+found")))
        {
            var source = Path.Combine(from, name);
            var target = Path.Combine(to, name);
            if (Directory.Exists(source))
                Copy(source, target);
            else if (name.EndsWith(".sst", StringComparison.Ordinal))
                File.CreateSymbolicLink(target, source);
            else
                File.Copy(source, target);
        }
    }
}
