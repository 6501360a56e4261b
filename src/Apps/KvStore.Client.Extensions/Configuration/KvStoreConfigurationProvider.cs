using KvStore.Grpc;
using KvStore.Primitives;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Extensions;

/// <summary>
/// Reads configuration from a cluster. The application waits for the first load. After that, the keys are watched in the background. All changes of a transaction
/// become visible together. The configuration root disposes this provider.
/// </summary>
public sealed class KvStoreConfigurationProvider : ConfigurationProvider, IDisposable
{
    private readonly KvStoreConfigurationOptions _options;
    private readonly IKvClient _client;
    private readonly KvClient? _ownClient;
    private readonly CancellationTokenSource _closing = new();
    private volatile ILogger? _log;
    private Task? _following;

    /// <param name="options">Which keys to read.</param>
    /// <param name="shared">The application's client. Null: the provider makes its own.</param>
    internal KvStoreConfigurationProvider(KvStoreConfigurationOptions options, IKvClient? shared = null)
    {
        _options = options;
        _client = shared ?? (_ownClient = new KvClient(options.Client));
        _log = options.Client.LoggerFactory?.CreateLogger<KvStoreConfigurationProvider>();
    }

    /// <summary>Why the keys could not be loaded or watched. Null after they were loaded again.</summary>
    public Exception? LastFailure { get; private set; }

    /// <summary>The settings at one revision. They never change.</summary>
    internal IEnumerable<KeyValuePair<string, string?>> Snapshot => Data;

    /// <summary>Reads the keys, and starts to watch them if the options ask for it.</summary>
    /// <exception cref="GrpcException">The cluster refused the read or did not answer in time, and the source is not optional.</exception>
    public override void Load()
    {
        Revision? loaded = null;
        try
        {
            // This interface is synchronous. The work runs on a pool thread, so that it cannot deadlock with the caller's synchronization context.
            loaded = Task.Run(LoadFirstAsync).GetAwaiter().GetResult();
        }
        catch (GrpcException failed) when (_options.IsOptional)
        {
            Report(failed);
        }

        if (_options.ReloadsOnChange)
            _following ??= Task.Run(() => FollowAsync(loaded));
    }

    /// <summary>Stops watching and closes the connections.</summary>
    public void Dispose()
    {
        if (_closing.IsCancellationRequested)
            return;
        _closing.Cancel();
        // This does not take long. After it, the client is no longer used.
        _following?.GetAwaiter().GetResult();
        _ownClient?.Dispose();
        _closing.Dispose();
    }

    /// <summary>Logs failures from now on, and the one that happened before there was a log.</summary>
    internal void LogTo(ILoggerFactory logs)
    {
        if (_log is not null)
            return;
        _log = logs.CreateLogger<KvStoreConfigurationProvider>();
        if (LastFailure is { } failed)
            Warn(failed);
    }

    private void Report(Exception failed)
    {
        var isNew = LastFailure?.Message != failed.Message;
        LastFailure = failed;
        if (isNew)
            Warn(failed);
        _options.OnFailure?.Invoke(failed);
    }

    private void Warn(Exception failed) => _log?.LogWarning("Cannot load the configuration with the prefix {Prefix}: {Reason}", _options.Prefix, failed.Message);

    private async Task<Revision> LoadFirstAsync()
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        limit.CancelAfter(LongTimes.Limit(_options.LoadTimeout));
        try
        {
            return await LoadAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException late) when (limit.IsCancellationRequested)
        {
            throw new GrpcException(new GrpcStatus(StatusCode.DeadlineExceeded, $"the configuration was not read within {_options.LoadTimeout}"), inner: late)
            {
                Detail = $"prefix \"{_options.Prefix}\": {late.Message}",
            };
        }
    }

    /// <summary>Replaces the configuration by the current keys, and returns their revision.</summary>
    private async Task<Revision> LoadAsync(CancellationToken cancellationToken)
    {
        var held = await _client.Kv.GetRangeAsync(KeyRange.Prefix(_options.Prefix), cancellationToken: cancellationToken).ConfigureAwait(false);
        var data = Empty();
        foreach (var entry in held.Entries)
            data[PathOf(entry.Key)] = entry.Value.ToString();
        Data = data;
        LastFailure = null;
        return held.Revision;
    }

    private async Task FollowAsync(Revision? loaded)
    {
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                if (loaded is not { } revision)
                {
                    revision = await LoadAsync(_closing.Token).ConfigureAwait(false);
                    Publish();
                }

                loaded = null;
                await WatchAsync(revision).ConfigureAwait(false);
            }
            catch (CompactedException)
            {
                // The watch missed changes, so all keys are read again.
            }
            catch (Exception failed)
            {
                // No failure may stop the watch or the process.
                if (!await MayGoOnAsync(failed).ConfigureAwait(false))
                    return;
            }
        }
    }

    private async Task WatchAsync(Revision revision)
    {
        var options = new WatchOptions { From = revision.Next };
        await foreach (var batch in _client.Watch.WatchAsync(KeyRange.Prefix(_options.Prefix), options, _closing.Token).ConfigureAwait(false))
        {
            if (batch.IsProgress)
                continue;
            var data = Empty();
            foreach (var (path, value) in Data)
                data[path] = value;
            foreach (var change in batch.Events)
                Apply(data, change);
            Data = data;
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
            // A listener of the application threw, for example because a value is invalid. Reading the same keys again would not help.
            _log?.LogWarning(refused, "The application did not accept the new configuration with the prefix {Prefix}", _options.Prefix);
            _options.OnFailure?.Invoke(refused);
        }
    }

    private void Apply(Dictionary<string, string?> data, WatchEvent change)
    {
        if (change.Kind == WatchEventKind.Put)
            data[PathOf(change.Key)] = change.Entry.Value.ToString();
        else
            data.Remove(PathOf(change.Key));
    }

    private async Task<bool> MayGoOnAsync(Exception failed)
    {
        if (_closing.IsCancellationRequested)
            return false;
        Report(failed);
        try
        {
            await Task.Delay(LongTimes.Pause(_options.RetryPause), _options.Client.Time, _closing.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private string PathOf(KvBytes key) => key.ToString()[_options.Prefix.Length..].Trim('/').Replace('/', ':');

    // Readers may still use the old dictionary, so it is replaced and never changed.
    private static Dictionary<string, string?> Empty() => new(StringComparer.OrdinalIgnoreCase);
}
