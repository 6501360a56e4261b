using Microsoft.Extensions.Hosting;

namespace KvStore.Client.DataProtection;

/// <summary>
/// Limits the first read of the key ring while the host starts. ASP.NET Core makes that read only to have the keys
/// early: the host waits for it, and ignores its failure. Thread-safe.
/// </summary>
internal sealed class HostStart : IHostedLifecycleService
{
    /// <summary>Enough for a first connection with TLS and a log-in.</summary>
    private static readonly TimeSpan _readTimeMax = TimeSpan.FromSeconds(2);

    private int _isLimited;

    /// <summary>The time limit for a read that begins now.</summary>
    public TimeSpan TakeReadTime() =>
        Interlocked.Exchange(ref _isLimited, 0) == 1 ? _readTimeMax : Timeout.InfiniteTimeSpan;

    public Task StartingAsync(CancellationToken cancellationToken) => Set(1);

    public Task StartedAsync(CancellationToken cancellationToken) => Set(0);

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private Task Set(int isLimited)
    {
        Volatile.Write(ref _isLimited, isLimited);
        return Task.CompletedTask;
    }
}
