using System.Globalization;
using System.Text;
using Serilog.Core;
using Serilog.Events;
using Serilog.Formatting;

namespace KvStore.Server;

/// <summary>
/// Writes log lines to a file, which is rotated when it reaches its maximum size. Called by one thread.
/// </summary>
internal sealed class LogFile : ILogEventSink, IDisposable
{
    private readonly string _path;
    private readonly ITextFormatter _formatter;
    private readonly LogRotation? _rotation;
    private readonly OldLogFiles? _old;
    private StreamWriter _writer;
    private long _bytes;

    /// <summary>
    /// Opens or creates the file. Throws <see cref="IOException"/> or <see cref="UnauthorizedAccessException"/>.
    /// </summary>
    public LogFile(string path, ITextFormatter formatter, LogRotation? rotation, TimeProvider time)
    {
        _path = Path.GetFullPath(path);
        _formatter = formatter;
        _rotation = rotation;
        _old = rotation is null ? null : new OldLogFiles(_path, rotation, time);
        _writer = Open();
    }

    public void Emit(LogEvent logEvent)
    {
        using var text = new StringWriter(CultureInfo.InvariantCulture) { NewLine = "\n" };
        _formatter.Format(logEvent, text);
        var line = text.ToString();
        var bytes = Encoding.UTF8.GetByteCount(line);
        if (_rotation is { } rotation && _bytes > 0 && _bytes + bytes > rotation.FileBytesMax)
            Rotate(_old!);
        _writer.Write(line);
        _bytes += bytes;
    }

    public void Dispose()
    {
        _writer.Dispose();
        _old?.Tidied.GetAwaiter().GetResult();
    }

    private StreamWriter Open()
    {
        var stream = new FileStream(_path, Private(FileMode.Append, FileAccess.Write));
        _bytes = stream.CanSeek ? stream.Length : 0;
        return new StreamWriter(stream, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true };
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

    private void Rotate(OldLogFiles old)
    {
        var before = _writer;
        try
        {
            File.Move(_path, old.NextName());
            _writer = Open();
        }
        catch (Exception stuck) when (stuck is IOException or UnauthorizedAccessException)
        {
            // If the rotation fails, keep writing to the open file, and try again when it has grown by the maximum size
            // once more.
            _bytes = 0;
            return;
        }

        before.Dispose();
        old.BeginTidying();
    }
}
