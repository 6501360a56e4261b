namespace KvStore.Platform;

/// <summary>The disk of one member. Paths use '/' and come unchanged from the composition root.</summary>
/// <remarks>
/// A crash may lose or tear unsynced bytes, in any combination. A created, renamed or deleted name is durable only
/// after <see cref="SyncDirectory"/> of its directory. Every failure is a <see cref="StorageException"/>. After a
/// failed sync the unsynced bytes are in an unknown state, so the process must stop and read the files again at its
/// next start. In simulation, the member may crash in any call.
/// </remarks>
public interface IFileSystem
{
    /// <summary>
    /// Opens an existing file for reading and writing. Throws <see cref="StorageFailure.NotFound"/> if it does not
    /// exist.
    /// </summary>
    IFile Open(string path);

    /// <summary>
    /// Opens a file of another program. Needs no permission to write, and works while the file is locked.
    /// </summary>
    IFile OpenForReading(string path) => Open(path);

    /// <summary>Creates an empty file, replacing an existing one.</summary>
    IFile Create(string path);

    /// <summary>False only if the path is known not to exist. Throws if the system cannot tell.</summary>
    bool Exists(string path);

    /// <summary>
    /// The names (not paths) of the files and directories in a directory, in ordinal order. Empty if the directory does
    /// not exist.
    /// </summary>
    IReadOnlyList<string> List(string directory);

    void CreateDirectory(string path);

    /// <summary>
    /// Renames a file or directory and replaces an existing one. Once the directory is synced, a crash leaves either
    /// the old or the new state.
    /// </summary>
    void Rename(string from, string to);

    void Delete(string path);

    /// <summary>Removes a directory with all its contents. Does nothing if it does not exist.</summary>
    void DeleteDirectory(string path);

    void SyncDirectory(string path);

    /// <summary>
    /// Locks a file exclusively until the result is disposed. Throws <see cref="StorageFailure.Locked"/> if another
    /// process holds the lock.
    /// </summary>
    IDisposable Lock(string path);

    /// <summary>Like <see cref="Lock"/>, but with a byte-range lock (fcntl), which etcd uses for its log.</summary>
    IDisposable LockContents(string path) => Lock(path);

    DiskSpace SpaceOf(string directory) => DiskSpace.Unlimited;
}

/// <summary>An open file. One owner at a time. <see cref="IFileSystem"/> describes how it may fail.</summary>
public interface IFile : IDisposable
{
    /// <summary>The length in bytes, including preallocated space.</summary>
    long Length { get; }

    /// <summary>
    /// Writes all bytes at an offset, which may lie beyond the end. Durable only after <see cref="Sync"/>.
    /// </summary>
    void WriteAt(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Reads up to the span's length; returns less only at the end of the file.</summary>
    int ReadAt(long offset, Span<byte> destination);

    /// <summary>
    /// Makes the next read of these synced bytes go to the disk. The default suits files without a cache.
    /// </summary>
    void Evict(long offset, long bytes) { }

    void Truncate(long length);

    /// <summary>
    /// Reserves space up to a length, so that later writes within it cannot fail for lack of space. Reserved space
    /// reads as zeros.
    /// </summary>
    void Preallocate(long length);

    /// <summary>Makes all written bytes durable (fdatasync). After an error, the process must stop.</summary>
    void Sync();
}
