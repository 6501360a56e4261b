using System.Diagnostics;
using KvStore.Archive;
using KvStore.Archive.Stores;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Rereads the archive's key file, so that keys can be rotated without a restart. Only the archive's threads use it,
/// because it may block.
/// </summary>
internal sealed class ArchiveKeyWatch(ArchiveSettings settings, ILogger logger)
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private volatile ArchiveKeys _keys = settings.Keys;
    private volatile string? _lastProblem;
    private long _lastRead = Stopwatch.GetTimestamp();

    public ArchiveKeys Read()
    {
        var last = Volatile.Read(ref _lastRead);
        if (
            settings.KeyFile is { } path
            && Stopwatch.GetElapsedTime(last) >= _interval
            && Interlocked.CompareExchange(ref _lastRead, Stopwatch.GetTimestamp(), last) == last
        )
        {
            Reload(path);
        }

        return _keys;
    }

    private void Reload(string path)
    {
        try
        {
            var keys = ArchiveKeys.Parse(ArchiveKeyFile.Read(path, GivenFiles.OpenRead));
            if (!keys.Has(_keys.CurrentId))
            {
                logger.Warn(
                    "the archive's key file has lost the key in use; put it back as a further line, or earlier moments cannot be restored",
                    ("path", path),
                    ("key-id", $"{_keys.CurrentId:x16}")
                );
            }

            if (keys.CurrentId != _keys.CurrentId)
                logger.Info("the archive is encrypted with a new key from now on", ("key-id", $"{keys.CurrentId:x16}"));
            _keys = keys;
            _lastProblem = null;
        }
        catch (FormatException invalid)
        {
            if (invalid.Message != _lastProblem)
                logger.Warn(
                    "cannot load the archive's key file; still using the old keys",
                    ("path", path),
                    ("error", invalid.Message)
                );
            _lastProblem = invalid.Message;
        }
    }
}
