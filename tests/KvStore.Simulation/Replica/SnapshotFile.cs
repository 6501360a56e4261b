using KvStore.Platform;

namespace KvStore.Simulation;

/// <summary>
/// A replica's saved state. Saving writes and syncs a temporary file, renames it, and syncs the directory (C10, D11).
/// </summary>
internal sealed class SnapshotFile(IFileSystem files, string directory)
{
    private readonly string _path = directory + "/snapshot";

    public RegisterState Load()
    {
        // D11: discard a temporary file that a crash left half-written.
        files.Delete(_path + ".tmp");
        if (!files.Exists(_path))
            return RegisterState.Founding();
        using var file = files.Open(_path);
        var bytes = new byte[file.Length];
        file.ReadAt(0, bytes);
        // The previous process may have died between the rename and the directory sync. Make the name durable before
        // anything relies on it.
        files.SyncDirectory(directory);
        return RegisterState.Load(bytes) ?? throw new StorageException(StorageFailure.Corrupt, $"{_path} is damaged");
    }

    public void Save(ReadOnlySpan<byte> state)
    {
        using (var file = files.Create(_path + ".tmp"))
        {
            file.WriteAt(0, state);
            file.Sync();
        }

        files.Rename(_path + ".tmp", _path);
        files.SyncDirectory(directory);
    }
}
