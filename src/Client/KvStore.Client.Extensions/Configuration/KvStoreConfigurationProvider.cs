using KvStore.Grpc;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Extensions;

/// <summary>
/// Reads configuration from a cluster. The application waits for the first load. After that, the keys are watched in
/// the background. All changes of a transaction become visible together. The configuration root disposes this provider.
/// </summary>
public sealed class KvStoreConfigurationProvider : ConfigurationProvider, IDisposable
{
    private readonly KvStoreConfigurationOptions _options;
    private readonly PrefixTracker _tracker;
    private readonly KvClient? _ownClient;
    private readonly CancellationTokenSource _closing = new();

    // Guards changes of _state, _settings, Data, LastFailure and the follower (the task that watches the keys). A
    // cancelled follower changes nothing.
    private readonly Lock _gate = new();
    private CancellationTokenSource? _followerStop;
    private Task _follower = Task.CompletedTask;
    private volatile ILogger? _log;
    private LocalCopyState? _state;
    private KeySettings _settings;

    /// <param name="options">Which keys to read.</param>
    /// <param name="shared">The application's client. Null: the provider makes its own.</param>
    internal KvStoreConfigurationProvider(KvStoreConfigurationOptions options, IKvClient? shared = null)
    {
        _options = options;
        _settings = new KeySettings(options.Prefix);
        _ownClient = shared is null ? new KvClient(options.Client) : null;
        _tracker = new PrefixTracker(shared ?? _ownClient!, options.Prefix, options.RetryPause);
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
            var isLoaded = false;
            try
            {
                // This interface is synchronous. The work runs on a pool thread, so that it cannot deadlock with the
                // caller's synchronization context.
                var held = Task.Run(ReadInTimeAsync).GetAwaiter().GetResult();
                failure = PrefixTracker.Replacement(_state, held);
                isNew = true;
                Apply(held, batch: null);
                isLoaded = true;
            }
            catch (GrpcException failed) when (_options.IsOptional)
            {
                failure = failed;
                isNew = Remember(failed);
            }

            if (_options.ReloadsOnChange)
                RestartFollower(isLoaded);
        }

        if (failure is not null)
            Report(failure, isNew);
    }

    /// <summary>
    /// Sets a value in this process only. It lasts until its key changes, or all keys are loaded again.
    /// </summary>
    public override void Set(string key, string? value)
    {
        lock (_gate)
        {
            _settings.Set(key, value);
            Data = _settings.Values;
        }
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

    private async Task<LocalCopyState> ReadInTimeAsync()
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        limit.CancelAfter(LongTimes.Limit(_options.LoadTimeout));
        try
        {
            return await _tracker.ReadAsync(limit.Token).ConfigureAwait(false);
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

    private void RestartFollower(bool isLoaded)
    {
        _followerStop?.Cancel();
        _followerStop?.Dispose();
        _followerStop = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        var previous = _follower;
        var state = _state;
        var stop = _followerStop.Token;
        _follower = Task.Run(async () =>
        {
            // Wait for the previous watch task here. In Load it could deadlock: a reload listener running on that task
            // may call Load.
            await previous.ConfigureAwait(false);
            await _tracker
                .TrackAsync(
                    state,
                    isLoaded,
                    (next, batch) => OnState(next, batch, stop),
                    failed => OnFailure(failed, stop),
                    stop
                )
                .ConfigureAwait(false);
        });
    }

    private void OnState(LocalCopyState state, WatchBatch? batch, CancellationToken stop)
    {
        lock (_gate)
        {
            if (stop.IsCancellationRequested)
                return;
            Apply(state, batch);
        }

        Publish();
    }

    private void OnFailure(Exception failed, CancellationToken stop)
    {
        bool isNew;
        lock (_gate)
        {
            if (stop.IsCancellationRequested)
                return;
            // A replaced store is reported each time, but the keys can still be loaded, so it is not the LastFailure.
            isNew = failed is CompactedException || Remember(failed);
        }

        Report(failed, isNew);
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
    /// Without a batch, replaces all settings. With a batch, updates only the settings of its keys, so other values
    /// that the program has set survive.
    /// </summary>
    private void Apply(LocalCopyState state, WatchBatch? batch)
    {
        if (batch is null)
        {
            _settings = new KeySettings(_options.Prefix);
            _settings.Update(removed: [], added: state.Entries.Values);
        }
        else
        {
            var keys = batch.Events.Select(static change => change.Key).ToHashSet();
            _settings.Update(removed: EntriesOf(_state!, keys), added: EntriesOf(state, keys));
        }

        _state = state;
        LastFailure = null;
        Data = _settings.Values;
    }

    private static IEnumerable<KvEntry> EntriesOf(LocalCopyState state, IEnumerable<KvBytes> keys) =>
        keys.Select(key => state.Entries.GetValueOrDefault(key)).OfType<KvEntry>();
}
