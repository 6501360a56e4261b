using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// A file with reads and writes at given positions, without a buffer of its own. Syncs use fdatasync.
/// </summary>
internal sealed class OsFile : IFile
{
    private readonly SafeFileHandle _handle;
    private readonly string _path;
    private readonly Action<TimeSpan>? _onSync;
    private readonly Action<TimeSpan>? _onWritten;
    private readonly bool _waitsForDisk;
    private bool _syncFailed;

    public OsFile(
        SafeFileHandle handle,
        string path,
        Action<TimeSpan>? onSync,
        Action<TimeSpan>? onWritten,
        bool waitsForDisk
    )
    {
        _handle = handle;
        _path = path;
        _onSync = onSync;
        _onWritten = onWritten;
        _waitsForDisk = waitsForDisk;
    }

    /// <inheritdoc cref="OsFileSystem.ChecksClose"/>
    public bool ChecksClose { private get; init; }

    public long Length => Try("measure", static file => RandomAccess.GetLength(file._handle));

    public void WriteAt(long offset, ReadOnlySpan<byte> bytes)
    {
        var start = TimeProvider.System.GetTimestamp();
        try
        {
            RandomAccess.Write(_handle, bytes, offset);
        }
        catch (Exception exception) when (StorageErrors.Of(exception, "write", _path) is { } failure)
        {
            throw failure;
        }

        _onWritten?.Invoke(TimeProvider.System.GetElapsedTime(start));
    }

    public int ReadAt(long offset, Span<byte> destination)
    {
        try
        {
            var count = 0;
            while (count < destination.Length)
            {
                var read = RandomAccess.Read(_handle, destination[count..], offset + count);
                if (read == 0)
                    break;
                count += read;
            }

            return count;
        }
        catch (Exception exception) when (StorageErrors.Of(exception, "read", _path) is { } failure)
        {
            throw failure;
        }
    }

    public void Evict(long offset, long bytes)
    {
        if (OperatingSystem.IsLinux())
            _ = Libc.FileAdvise(_handle, offset, bytes, Libc.AdviseDontNeed);
    }

    public void Truncate(long length)
    {
        try
        {
            RandomAccess.SetLength(_handle, length);
        }
        catch (Exception exception) when (StorageErrors.Of(exception, "truncate", _path) is { } failure)
        {
            throw failure;
        }
    }

    public void Preallocate(long length)
    {
        var from = Length;
        if (length <= from)
            return;
        int error;
        do
        {
            error = Libc.FileAllocate(_handle, from, length - from);
        } while (error == Libc.ErrorInterrupted);

        // The file system has no fallocate, like some network and FUSE file systems. The missing part still reads as
        // zeros, but its space is not reserved.
        if (error is Libc.ErrorNotSupported or Libc.ErrorInvalid)
            Truncate(length);
        else if (error != 0)
            throw StorageErrors.OfNumber(error, "preallocate", _path);
    }

    public void Sync()
    {
        if (_syncFailed)
            throw new StorageException(
                StorageFailure.Io,
                $"sync {PinnedDirectories.WithNames(_path)}: an earlier sync failed; the kernel no longer knows what is on disk"
            );
        if (!_waitsForDisk)
            return;
        var start = TimeProvider.System.GetTimestamp();
        // Never sync again after a failure: the kernel marks the pages as clean, so the next call would report success
        // (D3).
        if (Libc.FileDataSync(_handle) != 0)
        {
            _syncFailed = true;
            throw StorageErrors.OfLastCall("sync", _path);
        }

        if (ChecksClose && FileClosing.CloseDuplicate(_handle) is not 0 and var error)
            throw StorageErrors.OfNumber(error, "close", _path);
        _onSync?.Invoke(TimeProvider.System.GetElapsedTime(start));
    }

    public void Dispose() => _handle.Dispose();

    private T Try<T>(string act, Func<OsFile, T> call)
    {
        try
        {
            return call(this);
        }
        catch (Exception exception) when (StorageErrors.Of(exception, act, _path) is { } failure)
        {
            throw failure;
        }
    }
}
