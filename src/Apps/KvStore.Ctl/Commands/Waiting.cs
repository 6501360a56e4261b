using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>For `lock` and `elect`: both wait in a queue, and then for a signal or the loss of their key.</summary>
internal static class Waiting
{
    /// <summary>etcd's default time to live of a session.</summary>
    public const long SessionSeconds = 60;

    private static readonly TimeSpan _releaseBackoff = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Opens a session, and waits in `enter` for the key of the lock or election. The client does the waiting, so it
    /// keeps its position if a member fails. After an outage longer than the TTL, it queues again with a new session. A
    /// signal meanwhile is an error, because the lock was not acquired. `lostText` is etcdctl's error if the key or
    /// the lease is removed while waiting.
    /// </summary>
    public static async Task<AcquiredKey> AcquireAsync(
        Invocation call,
        long ttlSeconds,
        string lostText,
        Func<Session, Task<(KvBytes Key, CancellationToken Lost)>> enter
    )
    {
        var timeToLive = TimeSpan.FromSeconds(Math.Min(ttlSeconds, (long)TimeSpan.MaxValue.TotalSeconds));
        while (true)
        {
            Session? session = null;
            try
            {
                session = await Session.OpenAsync(call.Client, timeToLive, call.Stopping);
                var (key, lost) = await enter(session).WaitAsync(call.Stopping);
                return new AcquiredKey(call, session, key, lost);
            }
            catch (PlaceLostException)
                when (session!.Lost.IsCancellationRequested && !call.Stopping.IsCancellationRequested)
            {
                // Release the old key, which would block the new one until it expires.
                await session.DisposeAsync();
                if (await session.Ended != SessionEnd.NotRenewed)
                    throw CtlException.Failure(lostText);
            }
            catch (Exception failed) when (failed is OperationCanceledException or GrpcException or PlaceLostException)
            {
                // The lock may have been acquired in this moment. Revoking the lease releases it.
                if (session is not null)
                    await FinishAsync(call, limit => session.DisposeAsync().AsTask().WaitAsync(limit))
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                var text = failed is GrpcException refused ? ErrorText.Of(refused) : lostText;
                throw CtlException.Failure(call.Stopping.IsCancellationRequested ? "context canceled" : text);
            }
        }
    }

    /// <summary>
    /// Ends a session and revokes its lease. Unlike disposing, it waits for the end of an outage, and reports a
    /// failure.
    /// </summary>
    public static async Task ReleaseAsync(KvClient client, Session session, CancellationToken limit)
    {
        await session.OrphanAsync();
        while (true)
        {
            try
            {
                await client.Lease.RevokeIdempotentAsync(session.Lease).WaitAsync(limit);
                return;
            }
            catch (GrpcException unknown) when (unknown.IsTransient())
            {
                // Revoking twice does no harm.
                await Task.Delay(_releaseBackoff, limit);
            }
        }
    }

    /// <summary>
    /// Makes calls that a signal must not cancel at once. After a signal they get --command-timeout, so the program
    /// ends even if the cluster is down.
    /// </summary>
    public static async Task FinishAsync(Invocation call, Func<CancellationToken, Task> send)
    {
        var timeout = call.Value(GlobalFlags.CommandTimeoutFlag) is { Ticks: > 0 } given
            ? LongTimes.Limit(given)
            : Timeout.InfiniteTimeSpan;
        using var limit = new CancellationTokenSource();
        await using var registration = call.Stopping.Register(() => limit.CancelAfter(timeout));
        try
        {
            await send(limit.Token);
        }
        catch (Exception ended)
            when (ended is OperationCanceledException or GrpcException && limit.IsCancellationRequested)
        {
            throw CtlException.Failure("context deadline exceeded");
        }
    }
}

/// <summary>An acquired lock or leadership: its key and its session.</summary>
internal sealed class AcquiredKey(Invocation call, Session session, KvBytes key, CancellationToken lost)
    : IAsyncDisposable
{
    public Session Session => session;

    /// <summary>Reads the key. Fails with this text if the lock or leadership is lost by then.</summary>
    public async Task<RangeResponse> ReadKeyAsync(string lostText)
    {
        RangeResponse? read = null;
        var request = new RangeRequest { Key = key.ToByteString() };
        try
        {
            await Waiting.FinishAsync(call, async limit =>
                read = await call.Client.Kv.RangeAsync(request, limit).WaitAsync(lost)
            );
        }
        catch (OperationCanceledException) when (lost.IsCancellationRequested)
        {
            throw CtlException.Failure(lostText);
        }

        return read is { Kvs.Count: > 0 } && !lost.IsCancellationRequested
            ? read
            : throw CtlException.Failure(lostText);
    }

    /// <summary>Prints the key, and holds the lock or leadership until a signal or its loss.</summary>
    public async Task HoldAsync(RangeResponse shown, string lostText)
    {
        call.Printer.Get(shown);
        await call.Output.FlushAsync(CancellationToken.None);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(call.Stopping, lost);
        await Task.Delay(Timeout.InfiniteTimeSpan, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!call.Stopping.IsCancellationRequested)
            throw CtlException.Failure(lostText);
        await ReleaseAsync();
    }

    public Task ReleaseAsync() => Waiting.FinishAsync(call, limit => Waiting.ReleaseAsync(call.Client, session, limit));

    public ValueTask DisposeAsync() => session.DisposeAsync();
}
