using Microsoft.Extensions.Hosting;

namespace KvStore.Client.DataProtection;

/// <summary>
/// Sets a timeout for the first read of the key ring during host startup. ASP.NET Core only preloads the keys then: the
/// host waits for the read, but ignores its failure. Thread-safe.
/// </summary>
internal sealed class HostStart : IHostedLifecycleService
{
    /// <summary>The first read's timeout: long enough to connect with TLS and log in.</summary>
    private static readonly TimeSpan _readTimeMax = TimeSpan.FromSeconds(2);

    private int _isLimited;

    /// <summary>Returns a short timeout for the first read during host startup, otherwise none.</summary>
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
