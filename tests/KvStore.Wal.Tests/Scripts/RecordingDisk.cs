using KvStore.Platform;

namespace KvStore.Wal.Tests;

/// <summary>Reports each call that reads or changes a disk, and counts the files that are open.</summary>
internal sealed class RecordingDisk(IFileSystem disk, Action<string> report) : IFileSystem
{
    public int OpenFiles { get; private set; }

    public DiskSpace SpaceOf(string directory) => disk.SpaceOf(directory);

    public bool Exists(string path) => disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => disk.List(directory);

    public IDisposable Lock(string path) => disk.Lock(path);

    public IFile Open(string path) => Opened(disk.Open(path), path);

    public IFile Create(string path) => Opened(disk.Create(path), path);

    public void CreateDirectory(string path) => disk.CreateDirectory(path);

    public void DeleteDirectory(string path) => disk.DeleteDirectory(path);

    public void Rename(string from, string to) => Do($"rename {from} to {to}", () => disk.Rename(from, to));

    public void Delete(string path) => Do($"delete {path}", () => disk.Delete(path));

    public void SyncDirectory(string path) => Do($"sync {path}", () => disk.SyncDirectory(path));

    private void Report(string call) => report(call);

    private void Do(string call, Action action)
    {
        Report(call);
        action();
    }

    private RecordingFile Opened(IFile file, string path)
    {
        OpenFiles++;
        return new RecordingFile(this, file, Path.GetFileName(path).Split('-')[0]);
    }

    private sealed class RecordingFile(RecordingDisk owner, IFile file, string sequence) : IFile
    {
        public long Length => file.Length;

        public int ReadAt(long offset, Span<byte> destination)
        {
            owner.Report($"read {sequence} at {offset}, {destination.Length} bytes");
            return file.ReadAt(offset, destination);
        }

        public void WriteAt(long offset, ReadOnlySpan<byte> bytes)
        {
            var unit = bytes.ContainsAnyExcept((byte)0) ? "bytes" : "zeros";
            owner.Report($"write {sequence} at {offset}, {bytes.Length} {unit}");
            file.WriteAt(offset, bytes);
        }

        public void Truncate(long length) => owner.Do($"truncate {sequence} to {length}", () => file.Truncate(length));

        public void Preallocate(long length) =>
            owner.Do($"preallocate {sequence} to {length}", () => file.Preallocate(length));

        public void Sync() => owner.Do($"sync {sequence}", file.Sync);

        public void Dispose()
        {
            owner.OpenFiles--;
            file.Dispose();
        }
    }
}
