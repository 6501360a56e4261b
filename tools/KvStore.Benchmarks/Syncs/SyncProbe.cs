using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using KvStore.Platform.Linux;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// Times syncs of a file of its own, beside whatever else uses the disk. It overwrites one block, so its syncs need no
/// space and no journal. Thread-safe.
/// </summary>
internal sealed class SyncProbe : IAsyncDisposable
{
    private const int BlockBytes = 4096;

    /// <summary>A stall that can fail a write lasts twice as long, so the probe meets every such stall.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    /// <summary>A guess: a disk that still stalls after this time will go on stalling.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromMinutes(1);

    private readonly BlockDevice _device;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<ProbedSync> _syncs = new();
    private readonly ManualResetEventSlim _stopped = new();
    private readonly Task _running;

    public SyncProbe(BlockDevice device)
    {
        _device = device;
        _running = Task.Factory.StartNew(Run, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>The clock of <see cref="Timeline"/>.</summary>
    public TimeSpan Now => _clock.Elapsed;

    public SyncTimeline Timeline => new([.. _syncs]);

    /// <summary>
    /// Waits until the machine's disk has finished earlier work. Call it while no member runs: a wait beside a member
    /// would give that member time for its own backlog. Returns the wait, or null if the disk did not become quiet.
    /// </summary>
    public static async Task<TimeSpan?> UntilQuietAsync(CancellationToken cancellationToken)
    {
        using var folder = new TestFolder();
        var device = await BlockDevice.OfAsync(folder.Path);
        await device.SyncAsync();
        await using var probe = new SyncProbe(device);
        await Until.TrueAsync(
            () => probe.Timeline.EndsQuiet || probe.Now > _waitMax,
            cancellationToken: cancellationToken
        );
        return probe.Now > _waitMax ? null : probe.Now;
    }

    public async ValueTask DisposeAsync()
    {
        _stopped.Set();
        await _running;
        _stopped.Dispose();
    }

    private void Run()
    {
        using var file = new OsFileSystem().Create(Path.Combine(_device.Folder, "probe"));
        var block = new byte[BlockBytes];
        do
        {
            Random.Shared.NextBytes(block);
            var delay = OwnDelay();
            var began = Now;
            file.WriteAt(0, block);
            file.Sync();
            var took = Now - began - (OwnDelay() - delay);
            _syncs.Enqueue(new ProbedSync(began, took, _device.Traffic()));
        } while (!_stopped.Wait(_pause));
    }

    /// <summary>
    /// How long this thread has waited for a processor and for the collector. Without subtracting this time, a server
    /// that takes all processors would look like a slow disk.
    /// </summary>
    private static TimeSpan OwnDelay()
    {
        var nanos = long.Parse(
            File.ReadAllText("/proc/thread-self/schedstat").Split(' ')[1],
            CultureInfo.InvariantCulture
        );
        return TimeSpan.FromMicroseconds(nanos / 1000) + GC.GetTotalPauseDuration();
    }
}
