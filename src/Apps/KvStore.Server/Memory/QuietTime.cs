namespace KvStore.Server;

/// <summary>
/// Detects from its allocations and its processor time that a member has become idle, once after each load.
/// </summary>
/// <remarks>
/// The allocations alone do not tell: work in RocksDB, such as a hash or a merge, allocates almost nothing on the heap.
/// </remarks>
/// <param name="interval">The time between two calls.</param>
internal sealed class QuietTime(TimeSpan interval)
{
    /// <summary>
    /// The allocation rate that counts as idle: about fifty small calls a second, or heartbeats and a few scrapes.
    /// </summary>
    private const long QuietBytesPerSecond = 256 << 10;

    /// <summary>The share of one processor that counts as idle. Those fifty calls take about a third of it.</summary>
    private const double QuietProcessorShare = 0.1;

    /// <summary>A smaller load leaves too little garbage to be worth a collection.</summary>
    private const long LoadBytesMin = 16 << 20;

    /// <summary>Longer than the 30 s after a write at which the store is flushed and its memtable freed.</summary>
    private static readonly TimeSpan _quietMin = TimeSpan.FromSeconds(35);

    private long _allocated;
    private TimeSpan _processorTime;
    private long _loadBytes;
    private TimeSpan _quiet;

    /// <summary>Both arguments are totals since the start of the process.</summary>
    public bool HasBegun(long allocatedBytes, TimeSpan processorTime)
    {
        var bytes = allocatedBytes - _allocated;
        var isComputing = processorTime - _processorTime > interval * QuietProcessorShare;
        _allocated = allocatedBytes;
        _processorTime = processorTime;
        if (isComputing || bytes > QuietBytesPerSecond * interval.TotalSeconds)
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
