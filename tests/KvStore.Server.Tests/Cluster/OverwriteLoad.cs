using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Fills a store with values that do not compress. Then overwrites them at a steady rate, and compacts, so that the
/// store keeps its size.
/// </summary>
internal sealed class OverwriteLoad(GrpcChannel channel, long storeBytes, long bytesPerSecond) : IAsyncDisposable
{
    private const int ValueBytes = 20_000;
    private const int Writers = 16;

    private static readonly TimeSpan _compactInterval = TimeSpan.FromSeconds(5);
    private static readonly CallOptions _patient = new() { Timeout = TimeSpan.FromMinutes(1) };

    private readonly int _keys = (int)(storeBytes / ValueBytes);
    private readonly CancellationTokenSource _stop = new();
    private readonly Stopwatch _clock = new();
    private Task _running = Task.CompletedTask;
    private long _begun;
    private long _acknowledged;
    private long _revision;

    /// <summary>The revision of a recent write.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    /// <summary>The acknowledged bytes since <see cref="Start"/>. Throws if a call has failed.</summary>
    public long WrittenBytes =>
        _running.Exception is { } failure ? throw failure : Interlocked.Read(ref _acknowledged) * ValueBytes;

    public double BytesPerSecond => WrittenBytes / _clock.Elapsed.TotalSeconds;

    public Task FillAsync() =>
        Parallel.ForAsync(0, _keys, new ParallelOptions { MaxDegreeOfParallelism = Writers }, async (key, stop) =>
        {
            // The initial fill is not rate-limited, so the member may refuse some puts, which are then retried.
            using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
            for (var attempt = 1; ; attempt++)
            {
                try
                {
                    await PutAsync(key);
                    return;
                }
                catch (GrpcException) when (attempt < 100)
                {
                    await pause.WaitForNextTickAsync(stop);
                }
            }
        });

    public void Start()
    {
        _clock.Start();
        _running = Task.WhenAll([
            .. Enumerable.Range(0, Writers).Select(_ => UntilStoppedAsync(OverwriteAsync)),
            UntilStoppedAsync(CompactAsync),
        ]);
    }

    /// <summary>Stops the load, and throws if a call has failed.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        _clock.Stop();
        await _running;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
        _stop.Dispose();
    }

    // Repeats a step until the load stops. A failed step stops the whole load.
    private async Task UntilStoppedAsync(Func<Task> step)
    {
        try
        {
            while (!_stop.IsCancellationRequested)
                await step();
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The load was stopped while the step waited for its scheduled time.
        }
        finally
        {
            await _stop.CancelAsync();
        }
    }

    private async Task OverwriteAsync()
    {
        var due = TimeSpan.FromSeconds((double)Interlocked.Increment(ref _begun) * ValueBytes / bytesPerSecond);
        if (due - _clock.Elapsed is { Ticks: > 0 } early)
            await Task.Delay(early, _stop.Token);
        await PutAsync(Random.Shared.Next(_keys));
        Interlocked.Increment(ref _acknowledged);
    }

    private async Task CompactAsync()
    {
        var old = Revision;
        await Task.Delay(_compactInterval, _stop.Token);
        if (Revision > old)
            await channel.UnaryAsync(
                GrpcPaths.Compact,
                new CompactionRequest { Revision = old },
                CompactionResponse.Parser,
                _patient
            );
    }

    private async Task PutAsync(int key)
    {
        var value = new byte[ValueBytes];
        Random.Shared.NextBytes(value);
        var request = new PutRequest
        {
            Key = ByteString.CopyFromUtf8(string.Create(CultureInfo.InvariantCulture, $"bulk/{key:d7}")),
            Value = UnsafeByteOperations.UnsafeWrap(value),
        };
        var answer = await channel.UnaryAsync(GrpcPaths.Put, request, PutResponse.Parser, _patient);
        Interlocked.Exchange(ref _revision, answer.Header.Revision);
    }
}
