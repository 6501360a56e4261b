using KvStore.Grpc;
using KvStore.Primitives;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Extensions;

/// <summary>
/// Reads configuration from a cluster. The application waits for the first load. After that, the keys are watched in
/// the background. All changes of a transaction become visible together. The configuration root disposes this provider.
/// </summary>
public sealed class KvStoreConfigurationProvider : ConfigurationProvider, IDisposable
{
    /// <summary>
    /// A watch interrupted for this long counts as failed. An election or a member's restart takes a few seconds.
    /// </summary>
    private static readonly TimeSpan _outageTimeout = TimeSpan.FromSeconds(10);

    private readonly KvStoreConfigurationOptions _options;
    private readonly IKvClient _client;
    private readonly KvClient? _ownClient;
    private readonly CancellationTokenSource _closing = new();

    // All keys, sorted by bytes. If several map to one setting, such as Name and name, the last wins.
    private readonly SortedDictionary<KvBytes, (string Path, string Value)> _keys = new(
        Comparer<KvBytes>.Create(static (left, right) => left.Span.SequenceCompareTo(right.Span))
    );

    // Guards changes of _keys, Data, LastFailure and the follower (the task that watches the keys). A cancelled
    // follower changes nothing.
    private readonly Lock _gate = new();
    private CancellationTokenSource? _followerStop;
    private Task _follower = Task.CompletedTask;
    private volatile ILogger? _log;

    // The revision of the last read or watch batch.
    private Revision _seen;

    /// <param name="options">Which keys to read.</param>
    /// <param name="shared">The application's client. Null: the provider makes its own.</param>
    internal KvStoreConfigurationProvider(KvStoreConfigurationOptions options, IKvClient? shared = null)
    {
        _options = options;
        _ownClient = shared is null ? new KvClient(options.Client) : null;
        _client = shared ?? _ownClient!;
        _log = options.Client.LoggerFactory?.CreateLogger<KvStoreConfigurationProvider>();
    }

    /// <summary>Why the keys could not be loaded or watched. Null after they were loaded again.</summary>
    public Exception? LastFailure { get; private set; }

    /// <summary>An immutable snapshot of the settings at one revision.</summary>
    internal IEnumerable<KeyValuePair<string, string?>> Snapshot => Data;

    /// <summary>Reads the keys, and starts to watch them if the options ask for it.</summary>
    /// <exception cref="GrpcException">
    /// The cluster refused the read or did not answer in time, and the source is not optional.
    /// </exception>
    public override void Load()
    {
        Exception? failure = null;
        var isNew = false;
        // Hold the lock during the read, so that no watch batch is applied meanwhile and the new watch continues from
        // the read's revision. Comparing revisions would not do: a restore may lower them.
        lock (_gate)
        {
            Revision? loaded = null;
            try
            {
                // This interface is synchronous. The work runs on a pool thread, so that it cannot deadlock with the
                // caller's synchronization context.
                var held = Task.Run(ReadInTimeAsync).GetAwaiter().GetResult();
                failure = Replacement(held);
                isNew = true;
                loaded = Replace(held);
            }
            catch (GrpcException failed) when (_options.IsOptional)
            {
                failure = failed;
                isNew = Remember(failed);
            }

            if (_options.ReloadsOnChange)
                RestartFollower(loaded);
        }

        if (failure is not null)
            Report(failure, isNew);
    }

    /// <summary>Stops watching and closes the connections.</summary>
    public void Dispose()
    {
        if (_closing.IsCancellationRequested)
            return;
        _closing.Cancel();
        // Do not wait for the watch task. It could deadlock: a reload listener running on that task may call Dispose,
        // or wait for its caller.
        lock (_gate)
            _followerStop?.Dispose();
        _ownClient?.Dispose();
        _closing.Dispose();
    }

    /// <summary>Starts logging failures, including an earlier one that is still current.</summary>
    internal void LogTo(ILoggerFactory logs)
    {
        if (_log is not null)
            return;
        _log = logs.CreateLogger<KvStoreConfigurationProvider>();
        if (LastFailure is { } failed)
            Warn(failed);
    }

    /// <summary>Records the failure. True if it differs from the previous one.</summary>
    private bool Remember(Exception failed)
    {
        var isNew = LastFailure?.Message != failed.Message;
        LastFailure = failed;
        return isNew;
    }

    private void Report(Exception failed, bool isNew)
    {
        if (isNew)
            Warn(failed);
        CallOnFailure(failed);
    }

    private void CallOnFailure(Exception failed)
    {
        try
        {
            _options.OnFailure?.Invoke(failed);
        }
        catch (Exception thrown)
        {
            _log?.LogWarning(
                thrown,
                "OnFailure of the configuration with the prefix {Prefix} threw an exception",
                _options.Prefix
            );
        }
    }

    private void Warn(Exception failed)
    {
        if (failed is CompactedException)
            _log?.LogWarning(
                "Loading the configuration with the prefix {Prefix} again: {Reason}",
                _options.Prefix,
                failed.Message
            );
        else
            _log?.LogWarning(
                "Cannot load the configuration with the prefix {Prefix}: {Reason}",
                _options.Prefix,
                failed.Message
            );
    }

    private async Task<RangeResult> ReadInTimeAsync()
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        limit.CancelAfter(LongTimes.Limit(_options.LoadTimeout));
        try
        {
            return await ReadAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException late) when (limit.IsCancellationRequested)
        {
            var call = late.InnerException as GrpcException;
            throw new GrpcException(
                new GrpcStatus(
                    StatusCode.DeadlineExceeded,
                    $"the configuration was not read within {_options.LoadTimeout}"
                ),
                inner: late
            )
            {
                NeverSent = call is { NeverSent: true },
                Endpoint = call?.Endpoint,
                Detail = $"prefix \"{_options.Prefix}\": {call?.Detail ?? "no answer"}",
            };
        }
    }

    private Task<RangeResult> ReadAsync(CancellationToken cancellationToken) =>
        _client.Kv.GetRangeAsync(KeyRange.Prefix(_options.Prefix), cancellationToken: cancellationToken);

    /// <summary>
    /// Returns an error if the store's revision went back, as after a restore; otherwise null. The watch cannot detect
    /// this if it ended while the store was down.
    /// </summary>
    private CompactedException? Replacement(RangeResult held)
    {
        lock (_gate)
            return held.Revision < _seen ? new CompactedException(held.Revision, _seen) : null;
    }

    private Revision Replace(RangeResult held)
    {
        _keys.Clear();
        foreach (var entry in held.Entries)
            Keep(entry);
        Data = Settings(kept: [], _keys.Values);
        LastFailure = null;
        _seen = held.Revision;
        return held.Revision;
    }

    private void RestartFollower(Revision? loaded)
    {
        _followerStop?.Cancel();
        _followerStop?.Dispose();
        _followerStop = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        var previous = _follower;
        var stop = _followerStop.Token;
        _follower = Task.Run(async () =>
        {
            // Wait for the previous watch task here. In Load it could deadlock: a reload listener running on that task
            // may call Load.
            await previous.ConfigureAwait(false);
            await FollowAsync(loaded, stop).ConfigureAwait(false);
        });
    }

    private async Task FollowAsync(Revision? loaded, CancellationToken stop)
    {
        var isReported = false;
        while (!stop.IsCancellationRequested)
        {
            try
            {
                if (loaded is not { } revision)
                {
                    var held = await ReadAsync(stop).ConfigureAwait(false);
                    // Report that the store's revision went back, unless a reload cancelled this task: this read may
                    // then just be outdated.
                    if (!isReported && Replacement(held) is { } replaced && !stop.IsCancellationRequested)
                        Report(replaced, isNew: true);
                    lock (_gate)
                    {
                        stop.ThrowIfCancellationRequested();
                        revision = Replace(held);
                    }

                    Publish();
                }

                loaded = null;
                isReported = false;
                await WatchAsync(revision, stop).ConfigureAwait(false);
            }
            catch (CompactedException missed)
            {
                // The watch missed changes, so all keys are read again.
                isReported = missed.IsStoreReplaced;
                if (isReported)
                    Report(missed, isNew: true);
            }
            catch (Exception failed)
            {
                // No failure may stop the watch or the process.
                if (!await ReportAndBackOffAsync(failed, stop).ConfigureAwait(false))
                    return;
            }
        }
    }

    private async Task WatchAsync(Revision revision, CancellationToken stop)
    {
        var options = new WatchOptions { From = revision.Next, OutageTimeout = _outageTimeout };
        await foreach (
            var batch in _client.Watch.WatchAsync(KeyRange.Prefix(_options.Prefix), options, stop).ConfigureAwait(false)
        )
        {
            if (batch.IsProgress)
                continue;
            lock (_gate)
            {
                stop.ThrowIfCancellationRequested();
                Apply(batch);
            }

            Publish();
        }
    }

    private void Publish()
    {
        try
        {
            OnReload();
        }
        catch (AggregateException refused)
        {
            // A listener of the application threw, for example because a value is invalid. Reading the same keys again
            // would not help.
            _log?.LogWarning(
                refused,
                "The application did not accept the new configuration with the prefix {Prefix}",
                _options.Prefix
            );
            CallOnFailure(refused);
        }
    }

    /// <summary>
    /// Updates only the settings of the batch's keys, so other values that the program has set survive.
    /// </summary>
    private void Apply(WatchBatch batch)
    {
        var changed = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        foreach (var change in batch.Events)
        {
            changed.Add(PathOf(change.Key));
            if (change.Kind == WatchEventKind.Put)
                Keep(change.Entry);
            else
                _keys.Remove(change.Key);
        }

        _seen = batch.Revision;
        Data = Settings(
            Data.Where(setting => !changed.Contains(setting.Key)),
            _keys.Values.Where(key => changed.Contains(key.Path))
        );
    }

    private void Keep(KvEntry entry) => _keys[entry.Key] = (PathOf(entry.Key), entry.Value.ToString());

    private async Task<bool> ReportAndBackOffAsync(Exception failed, CancellationToken stop)
    {
        bool isNew;
        lock (_gate)
        {
            if (stop.IsCancellationRequested)
                return false;
            isNew = Remember(failed);
        }

        Report(failed, isNew);
        try
        {
            await Task.Delay(LongTimes.Pause(_options.RetryPause), _options.Client.Time, stop).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private string PathOf(KvBytes key) => key.ToString()[_options.Prefix.Length..].Trim('/').Replace('/', ':');

    // Readers may still use the old dictionary, so it is replaced and never changed.
    private static Dictionary<string, string?> Settings(
        IEnumerable<KeyValuePair<string, string?>> kept,
        IEnumerable<(string Path, string Value)> keys
    )
    {
        var data = new Dictionary<string, string?>(kept, StringComparer.OrdinalIgnoreCase);
        foreach (var (path, value) in keys)
            data[path] = value;
        return data;
    }
}
