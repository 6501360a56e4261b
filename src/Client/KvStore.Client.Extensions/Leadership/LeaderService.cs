using KvStore.Grpc;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Client.Extensions;

/// <summary>
/// A background service that works in only one instance of an application at a time. Override <see cref="LeadAsync"/>,
/// and register the class with <c>AddHostedService</c>. The service campaigns again whenever it loses the leadership or
/// the store.
/// </summary>
public abstract class LeaderService : BackgroundService
{
    /// <summary>
    /// The first backoff before a new campaign. It doubles while campaigns or the work fail, so a persistent error does
    /// not flood the log.
    /// </summary>
    private static readonly TimeSpan _backoffMin = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan _backoffMax = TimeSpan.FromSeconds(4);

    private readonly IKvClient _client;
    private readonly string _election;
    private readonly ILogger _logger;
    private TimeSpan _backoff = _backoffMin;

    /// <summary>Creates a candidate. It campaigns when the host starts.</summary>
    /// <param name="client">The client.</param>
    /// <param name="election">The name of the election, the same in all instances.</param>
    /// <param name="logger">Logs each change of leadership and each failure of the store.</param>
    protected LeaderService(IKvClient client, string election, ILogger logger)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(election);
        ArgumentNullException.ThrowIfNull(logger);
        _client = client;
        _election = election;
        _logger = logger;
    }

    /// <summary>
    /// How long the other instances wait for a leader that has died or cannot reach the store. The default is 15
    /// seconds.
    /// </summary>
    protected virtual TimeSpan TimeToLive => TimeSpan.FromSeconds(15);

    /// <summary>
    /// The value that observers of the election see while this instance leads. The default is the machine's name and
    /// the process ID.
    /// </summary>
    protected virtual string Identity => $"{Environment.MachineName}:{Environment.ProcessId}";

    /// <summary>
    /// Does the leader's work. It is called each time this instance is elected, and never twice at once.
    /// </summary>
    /// <remarks>
    /// When the method returns or throws an exception of the client, the service resigns and campaigns again. After an
    /// error of the application's own, it resigns and fails as any <see cref="BackgroundService"/> does.
    /// </remarks>
    /// <param name="leadership">
    /// Make <see cref="ILeadership.IsHeld"/> a condition of each write, because a paused process notices a loss too
    /// late.
    /// </param>
    /// <param name="cancellationToken">Cancelled when the leadership is lost or the host stops.</param>
    protected abstract Task LeadAsync(ILeadership leadership, CancellationToken cancellationToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            try
            {
                await CampaignAndLeadAsync(stoppingToken).ConfigureAwait(false);
                _logger.LogInformation("No longer the leader of {Election}", _election);
            }
            catch (Exception failed) when (failed is GrpcException or PlaceLostException or CompactedException)
            {
                stoppingToken.ThrowIfCancellationRequested();
                _logger.LogWarning(failed, "Left the election {Election} after an error; campaigning again", _election);
            }

            await Task.Delay(_backoff, _client.Options.Time, stoppingToken).ConfigureAwait(false);
            _backoff = _backoff < _backoffMax ? 2 * _backoff : _backoffMax;
        }
    }

    /// <summary>
    /// Campaigns and runs the leader's work. Only after the work has ended does it resign, by closing the session.
    /// </summary>
    private async Task CampaignAndLeadAsync(CancellationToken stopping)
    {
        var session = await _client.OpenSessionAsync(TimeToLive, stopping).ConfigureAwait(false);
        await using var closing = session.ConfigureAwait(false);
        var leadership = await session.CampaignAsync(_election, Identity, stopping).ConfigureAwait(false);
        _logger.LogInformation("Became the leader of {Election}", _election);
        var elected = _client.Options.Time.GetTimestamp();
        using var term = CancellationTokenSource.CreateLinkedTokenSource(stopping, leadership.Lost);
        var guard = CancelWhenDeletedAsync(leadership, term);
        try
        {
            await LeadAsync(leadership, term.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
            when (term.IsCancellationRequested || leadership.Lost.IsCancellationRequested)
        {
            // Expected: the leadership ended or the host is stopping.
        }
        finally
        {
            await term.CancelAsync().ConfigureAwait(false);
            // An error of the key's watch must not hide an error of LeadAsync.
            await guard.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_client.Options.Time.GetElapsedTime(elected) > _backoffMax)
                _backoff = _backoffMin;
        }

        await guard.ConfigureAwait(false);
        _backoff = _backoffMin;
    }

    /// <summary>
    /// Cancels the leader's work once its key is deleted, because the next candidate then leads. The session notices a
    /// revoked lease only at its next renewal, and never notices a deleted key.
    /// </summary>
    private async Task CancelWhenDeletedAsync(ILeadership leadership, CancellationTokenSource term)
    {
        try
        {
            while (await TryAwaitChangeAsync(leadership, term.Token).ConfigureAwait(false))
                term.Token.ThrowIfCancellationRequested();
        }
        catch (Exception ended)
            when (ended is OperationCanceledException or GrpcException && term.IsCancellationRequested)
        {
            // The leadership has already ended for another reason.
        }
        finally
        {
            await term.CancelAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Waits until the leader's key may have changed. False if it is already gone.</summary>
    private async Task<bool> TryAwaitChangeAsync(ILeadership leadership, CancellationToken cancellationToken)
    {
        try
        {
            var read = await _client
                .Kv.GetRangeAsync(leadership.Key, cancellationToken: cancellationToken)
                .ConfigureAwait(false);
            if (read.Entries is not [var key] || key.CreateRevision != leadership.Fence)
                return false;
            var later = new WatchOptions { From = read.Revision.Next };
            await foreach (
                var batch in _client.Watch.WatchAsync(leadership.Key, later, cancellationToken).ConfigureAwait(false)
            )
            {
                if (!batch.IsProgress)
                    break;
            }
        }
        catch (CompactedException)
        {
            // The watch missed changes; the next read sees their result.
        }
        catch (GrpcException transient) when (transient.MayResume())
        {
            // Retry. During an outage, only the session's expiry ends the leadership.
            await Task.Delay(_backoffMin, _client.Options.Time, cancellationToken).ConfigureAwait(false);
        }

        return true;
    }
}
