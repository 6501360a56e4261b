using System.Globalization;
using System.Text;
using KvStore.Platform.Linux;
using Serilog.Core;
using Serilog.Events;
using Serilog.Formatting;

namespace KvStore.Server;

/// <summary>
/// Writes log lines to a file, which is rotated when it reaches its maximum size. Another program, such as logrotate,
/// may also empty or move the file. A pipe or a device is never rotated. Called by one thread.
/// </summary>
internal sealed class LogFile : ILogEventSink, IDisposable
{
    private readonly string _path;
    private readonly ITextFormatter _formatter;
    private readonly LogRotation? _rotation;
    private readonly OldLogFiles? _old;
    private readonly bool _isStream;
    private FileStream _file;

    /// <summary>The file's length when its rotation last failed, or zero.</summary>
    private long _unrotatedBytes;

    /// <summary>
    /// Opens or creates the file. Throws <see cref="IOException"/> or <see cref="UnauthorizedAccessException"/>.
    /// </summary>
    public LogFile(string path, ITextFormatter formatter, LogRotation? rotation, TimeProvider time)
    {
        _isStream = OutputFiles.IsStream(path);
        _rotation = _isStream ? null : rotation;
        // Rotation must move the file, not a link to it.
        _path = _rotation is null ? Path.GetFullPath(path) : FileNames.FollowLinks(path);
        _formatter = formatter;
        _old = _rotation is null ? null : new OldLogFiles(_path, _rotation, time);
        _file = Open();
    }

    public void Emit(LogEvent logEvent)
    {
        using var text = new StringWriter(CultureInfo.InvariantCulture) { NewLine = "\n" };
        _formatter.Format(logEvent, text);
        var line = Encoding.UTF8.GetBytes(text.ToString());
        if (!_isStream && !OutputFiles.IsAt(_file.SafeFileHandle, _path))
            TryReopen();
        if (IsFullFor(line.Length))
            Rotate(_old!);
        _file.Write(line);
    }

    public void Dispose()
    {
        _file.Dispose();
        _old?.Tidied.GetAwaiter().GetResult();
    }

    /// <summary>File options under which only the member's own user may read a log.</summary>
    public static FileStreamOptions Private(FileMode mode, FileAccess access)
    {
        // No buffer: on a full disk, flushing it would fail again when the process ends.
        var options = new FileStreamOptions
        {
            Mode = mode,
            Access = access,
            Share = FileShare.ReadWrite | FileShare.Delete,
            BufferSize = 0,
        };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        return options;
    }

    private FileStream Open() => OutputFiles.OpenAppending(_path, Private(FileMode.Append, FileAccess.Write));

    /// <summary>Opens the path again. If that fails, lines still go to the file that is open.</summary>
    private bool TryReopen()
    {
        var before = _file;
        try
        {
            _file = Open();
        }
        catch (Exception stuck) when (stuck is IOException or UnauthorizedAccessException)
        {
            return false;
        }

        before.Dispose();
        _unrotatedBytes = 0;
        return true;
    }

    private bool IsFullFor(int lineBytes)
    {
        if (_rotation is null)
            return false;
        var length = _file.Length;
        _unrotatedBytes = Math.Min(_unrotatedBytes, length);
        var bytes = length - _unrotatedBytes;
        return bytes > 0 && bytes + lineBytes > _rotation.FileBytesMax;
    }

    private void Rotate(OldLogFiles old)
    {
        try
        {
            File.Move(_path, old.NextName());
        }
        catch (Exception stuck) when (stuck is IOException or UnauthorizedAccessException)
        {
            // If the rotation fails, keep writing to the open file, and try again when it has grown by the maximum size
            // once more.
            _unrotatedBytes = _file.Length;
            return;
        }

        if (TryReopen())
            old.BeginTidying();
    }
}
