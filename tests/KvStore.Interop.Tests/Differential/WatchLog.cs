using System.Text;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A watch stream with several watchers that stays open for a whole test run. For each watcher, it records the
/// creation, the events in order, and the cancellation. It ignores how events are grouped into responses, which differs
/// between servers.
/// </summary>
internal sealed class WatchLog : IAsyncDisposable
{
    public const string Created = "created";
    public const string Canceled = "canceled";

    private readonly DuplexCall<WatchRequest, WatchResponse> _call;
    private readonly CancellationTokenSource _stop = new();
    private readonly SortedDictionary<long, StringBuilder> _byWatcher = [];
    private readonly HashSet<(long Watcher, string What)> _told = [];
    private readonly Task _reader;
    private long _seenRevision;
    private long _progressRevision;

    public WatchLog(GrpcChannel channel)
    {
        _call = channel.Duplex<WatchRequest, WatchResponse>(
            GrpcPaths.Watch,
            WatchResponse.Parser,
            cancellationToken: _stop.Token
        );
        _reader = Task.Run(ReadAsync);
    }

    public Task CreateAsync(WatchCreateRequest request) =>
        _call.WriteAsync(new WatchRequest { CreateRequest = request });

    public Task CancelAsync(long watcher) =>
        _call.WriteAsync(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = watcher } });

    /// <summary>Waits until the watcher of all keys has seen a revision, and so all earlier events.</summary>
    public Task UntilSeenAsync(long revision, TimeSpan limit) =>
        Until.TrueAsync(() => Interlocked.Read(ref _seenRevision) >= revision, limit, TimeSpan.FromMilliseconds(10));

    /// <summary>
    /// Requests progress until the server reports the revision, which means that all watchers of the stream have caught
    /// up. The request is retried because the server drops it while a watcher is behind, as etcd documents.
    /// </summary>
    public async Task UntilProgressAsync(long revision, TimeSpan limit)
    {
        await Until.TrueAsync(HasProgressedAsync, limit, interval: TimeSpan.FromMilliseconds(20));

        async Task<bool> HasProgressedAsync()
        {
            if (Interlocked.Read(ref _progressRevision) >= revision)
                return true;
            await _call.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            return false;
        }
    }

    /// <summary>
    /// Requests progress a limited number of times, because a watcher of a future revision may hold the answer back.
    /// </summary>
    public async Task TryUntilProgressAsync(long revision, int attempts)
    {
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        for (var i = 0; i < attempts && Interlocked.Read(ref _progressRevision) < revision; i++)
        {
            await _call.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            await poll.WaitForNextTickAsync();
        }
    }

    /// <summary>Waits until the server has reported on this stream that a watcher was created or canceled.</summary>
    public Task UntilToldAsync(long watcher, string what, TimeSpan limit) =>
        Until.TrueAsync(() => WasTold(watcher, what), limit, TimeSpan.FromMilliseconds(10));

    public string Transcript()
    {
        lock (_byWatcher)
            return string.Join("\n", _byWatcher.Select(entry => $"watcher {entry.Key}\n{entry.Value}"));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        try
        {
            await _reader;
        }
        catch (GrpcException)
        {
            // Cancelling the stream ends the reader with this exception.
        }

        _call.Dispose();
        _stop.Dispose();
    }

    private async Task ReadAsync()
    {
        while (await _call.MoveNextAsync())
        {
            var response = _call.Current;
            if (response.WatchId == -1 && !response.Created)
            {
                Interlocked.Exchange(ref _progressRevision, response.Header.Revision);
                continue;
            }

            lock (_byWatcher)
                Append(response);
            if (response.Events.Count > 0)
                Interlocked.Exchange(
                    ref _seenRevision,
                    Math.Max(Interlocked.Read(ref _seenRevision), response.Events[^1].Kv.ModRevision)
                );
        }
    }

    private void Append(WatchResponse response)
    {
        if (!_byWatcher.TryGetValue(response.WatchId, out var log))
            _byWatcher.Add(response.WatchId, log = new StringBuilder());
        if (response.Created)
        {
            _told.Add((response.WatchId, Created));
            log.AppendLine(Created);
        }

        foreach (var one in response.Events)
            log.AppendLine(Describe(one));
        if (response.Events.Any(one => one.Kv.ModRevision > response.Header.Revision))
            log.AppendLine("an event after the revision of its header");
        if (response.Canceled)
        {
            _told.Add((response.WatchId, Canceled));
            log.AppendLine(
                System.Globalization.CultureInfo.InvariantCulture,
                $"{Canceled}, compact revision {response.CompactRevision}, reason '{response.CancelReason}'"
            );
        }
    }

    private bool WasTold(long watcher, string what)
    {
        lock (_byWatcher)
            return _told.Contains((watcher, what));
    }

    private static string Describe(Event one) =>
        $"{one.Type} {MessageText.Of(one.Kv)} before {(one.PrevKv is null ? "" : MessageText.Of(one.PrevKv))}";
}
