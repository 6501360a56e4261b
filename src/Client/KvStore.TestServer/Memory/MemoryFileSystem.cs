using KvStore.Platform;

namespace KvStore.TestServer;

/// <summary>
/// An in-memory disk that never fails or loses data. Not thread-safe: <see cref="PooledLanes"/> serializes access.
/// </summary>
internal sealed class MemoryFileSystem : IFileSystem
{
    /// <summary>Files by their paths. Null stands for a directory.</summary>
    private readonly Dictionary<string, MemoryFile?> _entries = new(StringComparer.Ordinal) { ["/"] = null };
    private readonly HashSet<string> _locked = new(StringComparer.Ordinal);

    public IFile Open(string path) => _entries.GetValueOrDefault(path) ?? throw NotFound(path);

    public IFile Create(string path) => _entries[path] = new MemoryFile(new MemoryStream());

    public bool Exists(string path) => _entries.ContainsKey(path);

    public IReadOnlyList<string> List(string directory) =>
        [
            .. Below(directory)
                .Select(path => path[(directory.Length + 1)..])
                .Where(static name => !name.Contains('/'))
                .Order(StringComparer.Ordinal),
        ];

    public void CreateDirectory(string path)
    {
        for (var end = path.Length; end > 0; end = path.LastIndexOf('/', end - 1))
            _entries.TryAdd(path[..end], null);
    }

    public void Rename(string from, string to)
    {
        if (!Exists(from))
            throw NotFound(from);
        foreach (var path in Below(from).Append(from))
        {
            _entries.Remove(path, out var entry);
            _entries[to + path[from.Length..]] = entry;
        }
    }

    public void Delete(string path) => _entries.Remove(path);

    public void DeleteDirectory(string path)
    {
        Below(path).ForEach(Delete);
        Delete(path);
    }

    public void SyncDirectory(string path)
    {
        if (!Exists(path))
            throw NotFound(path);
    }

    public IDisposable Lock(string path) =>
        _locked.Add(path)
            ? new FileLock(_locked, path)
            : throw new StorageException(StorageFailure.Locked, $"{path}: the file is locked");

    private List<string> Below(string directory) =>
        [.. _entries.Keys.Where(path => path.StartsWith(directory + "/", StringComparison.Ordinal))];

    private static StorageException NotFound(string path) =>
        new(StorageFailure.NotFound, $"{path}: no such file or directory");

    private sealed class FileLock(HashSet<string> locked, string path) : IDisposable
    {
        public void Dispose() => locked.Remove(path);
    }

    private sealed class MemoryFile(MemoryStream content) : IFile
    {
        public long Length => content.Length;

        public void WriteAt(long offset, ReadOnlySpan<byte> bytes)
        {
            content.Position = offset;
            content.Write(bytes);
        }

        public int ReadAt(long offset, Span<byte> destination)
        {
            content.Position = offset;
            return content.Read(destination);
        }

        public void Truncate(long length) => content.SetLength(length);

        public void Preallocate(long length) => content.SetLength(Math.Max(length, Length));

        public void Sync()
        {
            // Memory needs no sync.
        }

        public void Dispose()
        {
            // The content stays, because the file may be opened again.
        }
    }
}
