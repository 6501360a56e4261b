namespace KvStore.Server;

/// <summary>Detects from the allocation rate that a member has become idle, once after each load.</summary>
/// <param name="interval">The time between two calls.</param>
internal sealed class QuietTime(TimeSpan interval)
{
    /// <summary>
    /// The allocation rate that counts as idle: about fifty small calls a second, or heartbeats and a few scrapes.
    /// </summary>
    private const long QuietBytesPerSecond = 256 << 10;

    /// <summary>A smaller load leaves too little garbage to be worth a collection.</summary>
    private const long LoadBytesMin = 16 << 20;

    /// <summary>Longer than the 30 s after a write at which the store is flushed and its memtable freed.</summary>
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
