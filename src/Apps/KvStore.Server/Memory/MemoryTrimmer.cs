using System.Diagnostics;
using KvStore.Grpc.Server;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Returns memory to the system after a load, or after many clients have disconnected. .NET collects only when
/// something is allocated, and the C library keeps RocksDB's freed memtables. Ten thousand connections took a member
/// from 92 to 446 MiB; afterwards it had 491 MiB without trimming, and 106 MiB with it. See RECLAIMING.md.
/// </summary>
internal sealed class MemoryTrimmer(ConnectionLimit clients, MemberMemory memory, ILogger logger)
{
    /// <summary>
    /// How many connections must have closed to trigger a collection. A smaller number uses less than 40 MiB, which is
    /// not worth one.
    /// </summary>
    private const int ClosedConnectionsMin = 1000;

    /// <summary>When the block cache has shrunk by this much, the C library's free pages are given back.</summary>
    private const long ShrunkCacheBytesMin = 64L << 20;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(5);

    /// <summary>The minimum time between two collections after disconnects, because each pauses the member.</summary>
    private static readonly TimeSpan _disconnectBackoff = TimeSpan.FromMinutes(5);

    private readonly ManagedHeap _heap = new();
    private readonly QuietTime _quiet = new(_pollInterval);
    private long _peakCacheBytes;
    private int _peakOpen;
    private int _lastOpen;
    private long? _lastTrimAfterDisconnects;

    public async Task RunAsync(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(_pollInterval);
        while (await timer.WaitForNextTickAsync(stopping))
        {
            ShrinkCache();
            if (_quiet.HasBegun(GC.GetTotalAllocatedBytes(), Environment.CpuUsage.TotalTime))
            {
                memory.Cache.Clear();
                await TrimAsync("freed memory after a load", stopping);
            }
            else if (AreClientsGone())
            {
                await TrimAsync("freed memory after many clients disconnected", stopping);
            }
        }
    }

    private void ShrinkCache()
    {
        _peakCacheBytes = Math.Max(_peakCacheBytes, memory.Cache.UsedBytes);
        memory.Cache.Decay();
        if (_peakCacheBytes - memory.Cache.UsedBytes < ShrunkCacheBytesMin)
            return;
        _peakCacheBytes = 0;
        NativeHeap.Trim();
    }

    /// <summary>
    /// True when clients have stopped disconnecting. A collection before that would free only part of the memory.
    /// </summary>
    private bool AreClientsGone()
    {
        // Use the peak, because clients may connect and disconnect between two polls.
        _peakOpen = Math.Max(_peakOpen, clients.TakePeak());
        var open = clients.Open;
        var isFalling = open < _lastOpen;
        _lastOpen = open;
        var isBackingOff = _lastTrimAfterDisconnects is { } last && Stopwatch.GetElapsedTime(last) < _disconnectBackoff;
        var haveManyClosed = _peakOpen - open >= ClosedConnectionsMin && open <= _peakOpen / 2;
        if (isBackingOff || !haveManyClosed || isFalling)
            return false;
        _lastTrimAfterDisconnects = Stopwatch.GetTimestamp();
        return true;
    }

    private async Task TrimAsync(string message, CancellationToken stopping)
    {
        _peakOpen = 0;
        var started = Stopwatch.GetTimestamp();
        var before = Environment.WorkingSet;
        memory.Clients.Trim();
        await IdleCollection.RunAsync(_heap, stopping);
        NativeHeap.Trim();
        logger.Info(
            message,
            ("connections", clients.Open),
            ("bytes", before - Environment.WorkingSet),
            ("took", Stopwatch.GetElapsedTime(started))
        );
    }
}
