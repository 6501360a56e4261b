using System.Text;
using KvStore.Platform.Linux;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Server;

/// <summary>
/// The open file of <see cref="RunRecord"/>. It is padded with spaces to a fixed size, so that an end needs no free
/// space on the disk. It stays open until the process ends, because the handler of fatal signals writes to it.
/// </summary>
internal sealed class RunFile
{
    /// <summary>Room for the report of a signal, or for the top of an exception's stack.</summary>
    private const int FileBytes = 8192;

    private readonly FileStream _file;
    private readonly SafeFileHandle _handle;
    private readonly byte[] _earlier;
    private string _heading = "";

    /// <summary>Opens or creates the file, and reads it.</summary>
    /// <exception cref="Platform.StorageException">Another process runs in this directory.</exception>
    public RunFile(string path)
    {
        _file = Open(path, FileMode.OpenOrCreate);
        _handle = _file.SafeFileHandle;
        Lock = OperatingSystem.IsLinux() ? new OsFileSystem().LockContents(path) : null;
        var bytes = new byte[FileBytes];
        _earlier = bytes[..RandomAccess.Read(_handle, bytes, fileOffset: 0)];
    }

    /// <summary>What the file said when it was opened.</summary>
    public string EarlierText => Encoding.UTF8.GetString(_earlier);

    /// <summary>Keeps a second process in this directory from changing the file.</summary>
    public IDisposable? Lock { get; }

    /// <summary>Writes a whole file that only the member's user may read.</summary>
    public static void Save(string path, string text)
    {
        using var file = Open(path, FileMode.Create);
        file.Write(Encoding.UTF8.GetBytes(text));
    }

    /// <summary>Replaces the text with the heading of a new run. A fatal signal is reported below it.</summary>
    public void Begin(string heading)
    {
        _heading = heading;
        Write(heading);
        FatalSignals.ReportTo(_handle, offset: Encoding.UTF8.GetByteCount(heading));
    }

    public void Sync() => OutputFiles.Sync(_file);

    public void End(string lastWords) => Write($"{_heading}{lastWords}\n");

    /// <summary>Undoes <see cref="Begin"/>.</summary>
    public void Restore()
    {
        if (_earlier.Length == 0)
        {
            File.Delete(_file.Name);
            return;
        }

        RandomAccess.Write(_handle, _earlier, fileOffset: 0);
        RandomAccess.SetLength(_handle, _earlier.Length);
    }

    private static FileStream Open(string path, FileMode mode)
    {
        var options = new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.ReadWrite,
            Share = FileShare.ReadWrite,
            BufferSize = 0,
        };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = SmallFiles.Private;
        return new FileStream(path, options);
    }

    private void Write(string text)
    {
        var padded = new byte[FileBytes];
        padded.AsSpan().Fill((byte)' ');
        var bytes = Encoding.UTF8.GetBytes(text);
        bytes.AsSpan(0, Math.Min(bytes.Length, FileBytes)).CopyTo(padded);
        padded[^1] = (byte)'\n';
        RandomAccess.Write(_handle, padded, fileOffset: 0);
    }
}
