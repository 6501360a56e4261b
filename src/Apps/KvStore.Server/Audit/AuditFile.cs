using KvStore.Api;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// The file of --audit-log, with its rotation. It is opened for each write. So an operator can move, empty or delete it
/// on a full disk: the space is free at once, and no line goes to a file that is gone.
/// </summary>
internal sealed class AuditFile : IAuditFile
{
    private readonly string _path;
    private readonly LogRotation _rotation;
    private readonly OldLogFiles _old;
    private readonly ILogger _logger;
    private bool _isNameSynced;
    private bool _appendFails;
    private bool _syncFails;
    private bool _rotationFails;

    /// <exception cref="StartException">The file cannot be created or written.</exception>
    public AuditFile(string path, LogRotation rotation, TimeProvider time, ILogger logger)
    {
        _path = Path.GetFullPath(path);
        _rotation = rotation;
        _logger = logger;
        try
        {
            using var file = Open();
            // SetLength rejects pipes and devices, from which a partly written line could not be removed.
            file.SetLength(file.Length);
            // Rotation must move the file, not a link to it.
            _path = FileNames.FollowLinks(_path);
        }
        catch (Exception failure) when (IsFileError(failure))
        {
            var cause =
                failure is DirectoryNotFoundException ? "its directory does not exist"
                : Directory.Exists(_path) ? "it is a directory"
                : failure.Message.TrimEnd('.');
            throw new StartException(
                $"--audit-log: cannot write {_path}: {cause}; name a regular file in a writable directory (with systemd: in /var/log/kvstore)"
            );
        }

        _old = new OldLogFiles(_path, rotation, time);
    }

    /// <summary>Completes when rotated files have been compressed or deleted.</summary>
    public Task Tidied => _old.Tidied;

    public void Append(ReadOnlySpan<byte> lines)
    {
        try
        {
            var current = new FileInfo(_path);
            if (current is { Exists: true, Length: > 0 } && current.Length + lines.Length > _rotation.FileBytesMax)
                Rotate();
            using var file = Open();
            // Sync the directory entry again if the file is empty: it may be new, after a rotation or an operator's
            // move.
            _isNameSynced &= file.Length > 0;
            AppendWhole(file, lines);
        }
        catch (Exception failure) when (IsFileError(failure))
        {
            throw Failed(ref _appendFails, failure);
        }

        Succeeded(ref _appendFails);
    }

    public void Sync()
    {
        try
        {
            using var file = Open();
            OutputFiles.Sync(file);
            if (!_isNameSynced)
                FileNames.Sync(_path);
            _isNameSynced = true;
        }
        catch (Exception failure) when (IsFileError(failure))
        {
            throw Failed(ref _syncFails, failure);
        }

        Succeeded(ref _syncFails);
    }

    /// <summary>
    /// Appends all lines or none. A line that a crash left unfinished is ended first, so that it does not spoil the
    /// next one.
    /// </summary>
    internal static void AppendWhole(Stream file, ReadOnlySpan<byte> lines)
    {
        var before = file.Length;
        file.Position = Math.Max(before - 1, 0);
        try
        {
            if (file.ReadByte() is not (-1 or '\n'))
                file.Write("\n"u8);
            file.Write(lines);
        }
        catch
        {
            // Another program may have emptied the file meanwhile.
            file.SetLength(Math.Min(before, file.Length));
            throw;
        }
    }

    private FileStream Open() =>
        OutputFiles.OpenAppending(_path, LogFile.Private(FileMode.OpenOrCreate, FileAccess.ReadWrite));

    private void Rotate()
    {
        try
        {
            if (!_rotationFails)
                Sync();
            File.Move(_path, _old.NextName());
            _old.BeginTidying();
            _rotationFails = false;
        }
        catch (Exception failure) when (IsFileError(failure))
        {
            // A file that is too large is better than lost lines.
            if (!_rotationFails)
                _logger.Warn(
                    "cannot rotate the audit log; it keeps growing",
                    ("path", _path),
                    ("error", failure.Message)
                );
            _rotationFails = true;
        }
    }

    private IOException Failed(ref bool fails, Exception failure)
    {
        if (!fails)
            _logger.Fail(
                "cannot write the audit log; check its disk and directory",
                ("path", _path),
                ("error", failure.Message)
            );
        fails = true;
        return new IOException(failure.Message, failure);
    }

    private void Succeeded(ref bool fails)
    {
        if (fails)
            _logger.Info("writing the audit log again", ("path", _path));
        fails = false;
    }

    // .NET throws ArgumentOutOfRangeException for EFBIG, and NotSupportedException for a pipe.
    private static bool IsFileError(Exception failure) =>
        failure is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException or NotSupportedException;
}
