using System.Diagnostics;
using KvStore.Grpc.Server;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Returns memory to the system after many clients have disconnected. By itself, .NET does not: it collects only when something is allocated, and a
/// member without clients allocates nothing. Measured with ten thousand connections: 92 MiB before, 446 MiB during and 491 MiB after them, or 106 MiB
/// after them with this type.
/// </summary>
internal sealed class MemoryTrimmer(ConnectionLimit clients, ILogger logger)
{
    /// <summary>Fewer connections use less than 40 MiB, which is not worth a collection.</summary>
    private const int ClosedConnectionsMin = 1000;

    /// <summary>
    /// The collection stops all threads, for 0.4 s in that measurement. With a larger heap, it could take as long as an election timeout.
    /// </summary>
    private const long HeapBytesMax = 1L << 30;

    private static readonly TimeSpan _lookAfter = TimeSpan.FromSeconds(5);

    /// <summary>The minimum time between two collections, because each one stops the member.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMinutes(5);

    public async Task RunAsync(CancellationToken stopping)
    {
        try
        {
            using var timer = new PeriodicTimer(_lookAfter);
            while (true)
            {
                await UntilGoneAsync(timer, stopping).ConfigureAwait(false);
                GiveBack();
                await Task.Delay(_pause, stopping).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // the member is stopping
        }
    }

    /// <summary>Waits until clients stop disconnecting. A collection before that would free only part of the memory.</summary>
    private async Task UntilGoneAsync(PeriodicTimer timer, CancellationToken stopping)
    {
        var peak = 0;
        int before;
        do
        {
            before = clients.Open;
            await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false);
            // Clients may connect and disconnect between two ticks.
            peak = Math.Max(peak, clients.TakePeak());
        }
        while (peak - clients.Open < ClosedConnectionsMin || clients.Open > peak / 2 || clients.Open < before);
    }

    private void GiveBack()
    {
        var before = GC.GetTotalMemory(forceFullCollection: false);
        if (before > HeapBytesMax)
            return;
        var started = Stopwatch.GetTimestamp();
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        logger.Info("freed memory after many clients disconnected",
            ("connections", clients.Open), ("bytes", before - GC.GetTotalMemory(forceFullCollection: false)), ("took", Stopwatch.GetElapsedTime(started)));
    }
}
