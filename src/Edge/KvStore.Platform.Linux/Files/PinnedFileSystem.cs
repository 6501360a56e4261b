namespace KvStore.Platform.Linux;

/// <summary>A file system whose paths lead into <see cref="PinnedDirectories"/>.</summary>
public sealed class PinnedFileSystem(OsFileSystem files, PinnedDirectories pins) : IFileSystem
{
    public IFile Open(string path) => files.Open(pins.Resolve(path));

    public IFile OpenForReading(string path) => files.OpenForReading(pins.Resolve(path));

    public IFile Create(string path) => files.Create(pins.Resolve(path));

    public bool Exists(string path) => files.Exists(pins.Resolve(path));

    public IReadOnlyList<string> List(string directory) => files.List(pins.Resolve(directory));

    public void CreateDirectory(string path) => files.CreateDirectory(pins.Resolve(path));

    public void Rename(string from, string to) => files.Rename(pins.Resolve(from), pins.Resolve(to));

    public void Delete(string path) => files.Delete(pins.Resolve(path));

    public void DeleteDirectory(string path) => files.DeleteDirectory(pins.Resolve(path));

    public void SyncDirectory(string path) => files.SyncDirectory(pins.Resolve(path));

    public IDisposable Lock(string path) => files.Lock(pins.Resolve(path));

    public IDisposable LockContents(string path) => files.LockContents(pins.Resolve(path));

    public DiskSpace SpaceOf(string directory) => files.SpaceOf(pins.Resolve(directory));
}
