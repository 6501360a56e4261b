using System.Diagnostics;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// A lease that is renewed while the session is open. When its owner fails, the keys with this lease are deleted. The
/// session renews the lease in the background, after each third of its time to live, at any available member.
/// Thread-safe.
/// </summary>
/// <remarks>
/// The session counts its time from when a renewal was <em>sent</em>, so it ends before the lease ends at the server.
/// Use <see cref="Lost"/> as the cancellation token of work that needs the session.
/// </remarks>
public sealed class Session : IKvSession
{
    private readonly KvClient _client;
    private readonly CancellationTokenSource _closing = new();
    private readonly Dictionary<KvBytes, QueuePlace> _places = [];

    // The lock on _places also guards these two fields.
    private readonly HashSet<Tenure> _tenures = [];
    private readonly ReleasedKeys _released = new();

    // Never disposed, because that would drop pending callbacks. It holds no timer.
    private readonly CancellationTokenSource _lost = new();
    private int _isClosed;

    private Session(KvClient client, LeaseId lease, TimeSpan timeToLive, long sentAt)
    {
        _client = client;
        Lease = lease;
        TimeToLive = timeToLive;
        Lost = _lost.Token;
        Ended = KeepAsync(sentAt);
    }

    /// <inheritdoc />
    public LeaseId Lease { get; }

    /// <inheritdoc />
    public TimeSpan TimeToLive { get; }

    /// <inheritdoc />
    public CancellationToken Lost { get; }

    /// <inheritdoc />
    public Task<SessionEnd> Ended { get; }

    internal KvClient Client => _client;

    /// <summary>Creates a lease and starts to renew it.</summary>
    /// <param name="client">
    /// The client. If it is disposed first, the session is lost, and its lease stays until it expires.
    /// </param>
    /// <param name="timeToLive">How long the lease exists without a renewal, rounded up to whole seconds.</param>
    /// <param name="cancellationToken">Cancels the opening, but not an open session.</param>
    /// <exception cref="GrpcException">The lease was refused, or no member answered in time.</exception>
    public static async Task<Session> OpenAsync(
        KvClient client,
        TimeSpan timeToLive,
        CancellationToken cancellationToken = default
    )
    {
        var sentAt = client.Options.Time.GetTimestamp();
        var granted = await client
            .Lease.GrantOwnedAsync(LeaseCalls.Seconds(timeToLive), cancellationToken)
            .ConfigureAwait(false);
        if (client.Options.Time.GetElapsedTime(sentAt).TotalSeconds >= granted.TTL * 2.0 / 3)
        {
            // The grant was slow, as in an outage. Renew now, or the session would time out before its first renewal.
            sentAt = client.Options.Time.GetTimestamp();
            try
            {
                await client.Lease.KeepAliveOnceAsync(granted.ID, cancellationToken).ConfigureAwait(false);
            }
            catch
            {
                _ = client.Sender.CleanUps.RevokeAsync(client.Lease, new LeaseId(granted.ID));
                throw;
            }
        }

        return new Session(client, new LeaseId(granted.ID), TimeSpan.FromSeconds(granted.TTL), sentAt);
    }

    /// <summary>
    /// Closes the session and revokes its lease, which deletes its keys at once. In an outage it returns after five
    /// seconds, and the client keeps trying in the background.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        await StopAsync().ConfigureAwait(false);
        // Revoke even a lease that was not renewed in time, because a new leader restarts all TTLs.
        if (await Ended.ConfigureAwait(false) != SessionEnd.LeaseGone)
            await WaitForAsync(_client.Sender.CleanUps.RevokeAsync(_client.Lease, Lease)).ConfigureAwait(false);
        _closing.Dispose();
    }

    /// <inheritdoc />
    public async Task OrphanAsync()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        await StopAsync().ConfigureAwait(false);
        _closing.Dispose();
    }

    async Task<IHeldLock> IKvSession.LockAsync(KvBytes name, CancellationToken cancellationToken) =>
        await Locks.LockAsync(this, name, cancellationToken).ConfigureAwait(false);

    async Task<IHeldLock?> IKvSession.TryLockAsync(KvBytes name, CancellationToken cancellationToken) =>
        await Locks.TryLockAsync(this, name, cancellationToken).ConfigureAwait(false);

    async Task<ILeadership> IKvSession.CampaignAsync(
        KvBytes election,
        KvBytes value,
        CancellationToken cancellationToken
    ) => await Elections.CampaignAsync(this, election, value, cancellationToken).ConfigureAwait(false);

    /// <summary>Reserves the session's key in a lock or election queue. Null if it is already reserved.</summary>
    internal QueuePlace? TryEnter(KvBytes queueName)
    {
        lock (_places)
        {
            if (!_places.TryGetValue(queueName, out var place))
            {
                place = new QueuePlace(_released.CreatedMax);
                _places.Add(queueName, place);
            }
            return place.TryTake() ? place : null;
        }
    }

    /// <summary>
    /// Stops tracking the session's key in a lock or election queue, if it is unused and has no requests in flight.
    /// </summary>
    internal void Forget(KvBytes queueName, QueuePlace place)
    {
        lock (_places)
        {
            _released.Add(queueName, place.CondemnedUpTo);
            if (place.IsSettled && _places.GetValueOrDefault(queueName) == place)
                _places.Remove(queueName);
        }
    }

    /// <summary>
    /// Whether the session has released its key with this creation revision, and may delete it.
    /// </summary>
    internal bool TryCondemnReleased(KvBytes queueName, long created)
    {
        lock (_places)
        {
            var isReleased = created <= _released.UpTo(queueName);
            return isReleased && (!_places.TryGetValue(queueName, out var place) || place.TryCondemn(created));
        }
    }

    /// <summary>Makes a lock or leadership end with this session, and at once if the session has ended.</summary>
    internal void Add(Tenure tenure)
    {
        lock (_places)
            _tenures.Add(tenure);
        if (Lost.IsCancellationRequested)
            _ = tenure.EndAsync();
    }

    internal void Remove(Tenure tenure)
    {
        lock (_places)
            _tenures.Remove(tenure);
    }

    /// <summary>
    /// Waits for a lock release or lease revocation. Returns at once if renewals timed out, because the outage is
    /// already long.
    /// </summary>
    internal Task WaitForAsync(Task cleanUp) =>
        Ended is { IsCompletedSuccessfully: true, Result: SessionEnd.NotRenewed }
            ? Task.CompletedTask
            : _client.Sender.CleanUps.WaitAsync(cleanUp, Lease);

    private async Task StopAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await Ended.ConfigureAwait(false);
    }

    private async Task<SessionEnd> KeepAsync(long sentAt)
    {
        // Let the constructor return at once.
        await Task.Yield();
        // The session may outlive the request that opened it.
        Activity.Current = null;
        var end = await UntilEndAsync(sentAt).ConfigureAwait(false);
        if (end != SessionEnd.Closed)
            _client.Telemetry.OnSessionLost(Lease, end);
        // On a close, await the callbacks of Lost, so work stops before its locks are released. On a loss, do not: a
        // callback may dispose the session, which awaits this task.
        var signaled = SignalLostAsync();
        if (end == SessionEnd.Closed)
            await signaled.ConfigureAwait(false);
        return end;
    }

    private async Task SignalLostAsync()
    {
        // The tenures end first, so that whoever sees the session's end also sees the end of its locks. The second
        // round ends a tenure that was added meanwhile.
        Task[] callbacks = [EndTenuresAsync(), _lost.CancelAsync(), EndTenuresAsync()];
        await Task.WhenAll(callbacks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task EndTenuresAsync()
    {
        Tenure[] tenures;
        lock (_places)
            tenures = [.. _tenures];
        return Task.WhenAll(tenures.Select(static tenure => tenure.EndAsync()));
    }

    private async Task<SessionEnd> UntilEndAsync(long sentAt)
    {
        var time = _client.Options.Time;
        var timeToLive = TimeToLive;
        var roundTrip = time.GetElapsedTime(sentAt);
        var wait = _client.Sender.Renewals.Plan(timeToLive / 3 - roundTrip);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token, _client.Sender.Disposed);
        var sweep = Task.CompletedTask;
        while (true)
        {
            // Renew early if the store was replaced, because the lease may be gone.
            await _client
                .Sender.Watches.NextReplacement.WaitAsync(LongTimes.Pause(wait), time, stop.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stop.IsCancellationRequested)
                return _closing.IsCancellationRequested ? SessionEnd.Closed : SessionEnd.NotRenewed;

            var left = timeToLive - time.GetElapsedTime(sentAt);
            if (left <= TimeSpan.Zero)
                return SessionEnd.NotRenewed;
            var sendingAt = time.GetTimestamp();
            var attemptTimeout = AttemptTimeout(timeToLive, left, roundTrip);
            if (await TryRenewAsync(attemptTimeout, stop.Token).ConfigureAwait(false) is not { } renewed)
            {
                // Retry soon. The attempt took time, and the backoff must not outlast the lease.
                left = timeToLive - time.GetElapsedTime(sentAt);
                if (left <= TimeSpan.Zero && !_closing.IsCancellationRequested)
                    return SessionEnd.NotRenewed;
                wait = TimeSpan.FromTicks(Math.Min(left.Ticks, _client.Options.ResumePause.Ticks));
                continue;
            }

            if (renewed <= 0)
                return SessionEnd.LeaseGone;
            timeToLive = TimeSpan.FromSeconds(renewed);
            sentAt = sendingAt;
            roundTrip = time.GetElapsedTime(sendingAt);
            wait = _client.Sender.Renewals.Plan(timeToLive / 3);
            if (sweep.IsCompleted)
                sweep = DeleteRestoredKeysAsync();
        }
    }

    /// <summary>
    /// Deletes the keys of released locks that a restore has brought back. The session renews their lease, so they
    /// would block their queues for as long as it lives. No answer reveals a restore, so this follows each renewal.
    /// </summary>
    private async Task DeleteRestoredKeysAsync()
    {
        lock (_places)
        {
            if (_released.CreatedMax == 0)
                return;
        }

        try
        {
            var request = new LeaseTimeToLiveRequest { ID = Lease.Value, Keys = true };
            var lease = await _client.Lease.TimeToLiveAsync(request, Lost).ConfigureAwait(false);
            foreach (var key in lease.Keys)
            {
                if (SessionQueue.NameOf(key, Lease) is { } name && MayHaveRestoredKey(name))
                    await new SessionQueue(this, name, ownsSession: false).DeleteRestoredAsync().ConfigureAwait(false);
            }
        }
        catch (Exception failed) when (failed is GrpcException or OperationCanceledException or ObjectDisposedException)
        {
            // The next renewal tries again.
        }
    }

    private bool MayHaveRestoredKey(KvBytes queueName)
    {
        lock (_places)
            return _released.UpTo(queueName) != 0 && _places.GetValueOrDefault(queueName) is not { IsTaken: true };
    }

    /// <summary>
    /// How long one renewal may take. A member that was just cut off holds renewals for some seconds before it refuses
    /// them, so the last half of the time to live is spent on shorter attempts, which reach more members. An attempt is
    /// not shortened below twice the last round trip, or no renewal would succeed over a slow link.
    /// </summary>
    private TimeSpan AttemptTimeout(TimeSpan timeToLive, TimeSpan left, TimeSpan roundTrip)
    {
        var isUrgent = _client.Sender.HasSeveralEndpoints && left < timeToLive / 2;
        var usualTicks = timeToLive.Ticks / 3;
        var ticks = isUrgent ? Math.Clamp(2 * roundTrip.Ticks, usualTicks / 2, usualTicks) : usualTicks;
        return TimeSpan.FromTicks(Math.Min(left.Ticks, ticks));
    }

    /// <summary>The new time to live in seconds. 0: the lease has ended. Null: no answer.</summary>
    private async Task<long?> TryRenewAsync(TimeSpan limit, CancellationToken stop)
    {
        using var timer = new CancellationTokenSource(LongTimes.Limit(limit), _client.Options.Time);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, stop);
        try
        {
            return (await _client.Lease.TryRenewAsync(Lease.Value, attempt.Token).ConfigureAwait(false))?.TTL;
        }
        catch (Exception failed) when (failed is GrpcException or OperationCanceledException or ObjectDisposedException)
        {
            // ObjectDisposedException: the client was disposed before the session. The lease will expire.
            return null;
        }
    }
}

/// <summary>Why a session has ended.</summary>
public enum SessionEnd
{
    /// <summary>The owner closed the session.</summary>
    Closed,

    /// <summary>The lease has expired or was revoked. Its keys are deleted.</summary>
    LeaseGone,

    /// <summary>
    /// The lease could not be renewed in time, or the client was disposed. It may still exist for a while, but the
    /// owner must not rely on it.
    /// </summary>
    NotRenewed,
}
