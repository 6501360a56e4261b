namespace KvStore.Server;

/// <summary>Notices once that a member has become quiet after a load, by what it allocates.</summary>
/// <param name="interval">The time between two calls.</param>
internal sealed class QuietTime(TimeSpan interval)
{
    /// <summary>About fifty small calls a second, or the heartbeats of a cluster and a few scrapes.</summary>
    private const long QuietBytesPerSecond = 256 << 10;

    /// <summary>Less work leaves nothing that is worth a pause.</summary>
    private const long LoadBytesMin = 16 << 20;

    /// <summary>The store is flushed 30 s after a write. Only then is its memory table free.</summary>
    private static readonly TimeSpan _quietMin = TimeSpan.FromSeconds(35);

    private long _allocated;
    private long _loadBytes;
    private TimeSpan _quiet;

    public bool HasBegun(long allocatedBytes)
    {
        var bytes = allocatedBytes - _allocated;
        _allocated = allocatedBytes;
        if (bytes > QuietBytesPerSecond * interval.TotalSeconds)
        {
            _loadBytes += bytes;
            _quiet = TimeSpan.Zero;
        }
        else
            _quiet += interval;
        if (_quiet < _quietMin || _loadBytes < LoadBytesMin)
            return false;
        _loadBytes = 0;
        return true;
    }
}
