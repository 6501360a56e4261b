using KvStore.Platform;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Ctl;

/// <summary>
/// Opens a file only for reading, because snapshots are often in a directory without write permission.
/// </summary>
internal sealed class ReadOnlyFile : IFile
{
    private readonly SafeFileHandle _handle;
    private readonly long _start;
    private long _bytesRead;

    /// <exception cref="IOException">
    /// The file cannot be opened, or is a pipe or a device, which has no length.
    /// </exception>
    public ReadOnlyFile(string path)
    {
        _handle = File.OpenHandle(path);
        try
        {
            Length = RandomAccess.GetLength(_handle);
        }
        catch (NotSupportedException)
        {
            _handle.Dispose();
            throw new IOException($"read {path}: not a regular file");
        }
    }

    private ReadOnlyFile(SafeFileHandle handle, long start, long length) =>
        (_handle, _start, Length) = (handle, start, length);

    public long Length { get; }

    /// <summary>Once this token is cancelled, the next read throws.</summary>
    public CancellationToken Stopping { private get; init; }

    /// <summary>The text of the progress line. Bytes that are read twice count twice. Thread-safe.</summary>
    public string Progress() =>
        $"{GoNumbers.Size((ulong)Volatile.Read(ref _bytesRead))} read, in passes over {GoNumbers.Size((ulong)Length)}";

    /// <summary>A part of this file, as a file of its own. Disposing either closes both.</summary>
    public ReadOnlyFile Slice(long start, long length) => new(_handle, _start + start, length) { Stopping = Stopping };

    public int ReadAt(long offset, Span<byte> destination)
    {
        Stopping.ThrowIfCancellationRequested();
        destination = destination[..(int)Math.Clamp(Length - offset, 0, destination.Length)];
        var read = 0;
        while (
            read < destination.Length
            && RandomAccess.Read(_handle, destination[read..], _start + offset + read) is > 0 and var more
        )
            read += more;
        Interlocked.Add(ref _bytesRead, read);
        return read;
    }

    public void WriteAt(long offset, ReadOnlySpan<byte> bytes) => throw Refused();

    public void Truncate(long length) => throw Refused();

    public void Preallocate(long length) => throw Refused();

    public void Sync() => throw Refused();

    public void Dispose() => _handle.Dispose();

    private static NotSupportedException Refused() => new("the file was opened for reading");
}
