using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// The markers of one client, and their lease. A marker is free, in use by one write, or abandoned: its write has an
/// unknown outcome, and is being cancelled. No marker is handed out before all writes that were abandoned until then
/// are cancelled. Thread-safe.
/// </summary>
#pragma warning disable CA1001 // The semaphore holds no handle, and disposing it would strand its waiters.
internal sealed class MarkerPool(CallSender sender, string prefix)
#pragma warning restore CA1001
{
    /// <summary>
    /// Limits the keys of a client, and so its concurrent writes. It allows 25,000 writes a second at 10 ms each.
    /// </summary>
    private const int MarkersMax = 256;

    /// <summary>Two thirds of this time remain at a renewal, which exceeds the default timeout of a call.</summary>
    private const int LeaseSeconds = 60;

    private readonly string _ownPrefix = $"{prefix}{Guid.NewGuid():N}/";
    private readonly LeaseCalls _leases = new(sender, KeyPrefix.None);
    private readonly SemaphoreSlim _permits = new(MarkersMax);
    private readonly Lock _lock = new();
    private readonly Stack<Marker> _free = [];

    // Each abandoned marker, with the latest attempt to cancel its write.
    private readonly Dictionary<Marker, Task> _abandoned = [];
    private Task<long>? _lease;
    private int _named;

    /// <summary>All keys that this client may use as markers.</summary>
    public KeyRange Keys => KeyRange.Prefix(_ownPrefix);

    /// <summary>Takes an open marker if that needs no wait.</summary>
    public bool TryTake(out Marker marker)
    {
        lock (_lock)
        {
            var isReady = _abandoned.Count == 0 && _free.TryPeek(out var next) && next.Revision != 0;
            var isTaken = isReady && _permits.Wait(0);
            marker = isTaken ? _free.Pop() : default;
            return isTaken;
        }
    }

    /// <summary>Takes an open marker. Pass it to <see cref="Return"/> or <see cref="Abandon"/> afterwards.</summary>
    public async Task<Marker> TakeAsync(CancellationToken cancellationToken)
    {
        await CancelAbandonedAsync(cancellationToken).ConfigureAwait(false);
        // A write that is abandoned during this wait keeps its permit until it is cancelled.
        while (!await _permits.WaitAsync(TimeSpan.FromSeconds(1), cancellationToken).ConfigureAwait(false))
            await CancelAbandonedAsync(cancellationToken).ConfigureAwait(false);
        Marker marker;
        lock (_lock)
        {
            if (!_free.TryPop(out marker))
                marker = new Marker(ByteString.CopyFromUtf8($"{_ownPrefix}{_named++}"), Revision: 0);
        }

        try
        {
            return marker.Revision == 0 ? await OpenAsync(marker, cancellationToken).ConfigureAwait(false) : marker;
        }
        catch
        {
            Return(marker);
            throw;
        }
    }

    /// <summary>Frees a marker for which no attempt can still have an effect.</summary>
    public void Return(Marker marker)
    {
        lock (_lock)
            _free.Push(marker);
        _permits.Release();
    }

    /// <summary>Cancels the marker's write in the background, and then frees the marker.</summary>
    public void Abandon(Marker marker)
    {
        lock (_lock)
            _abandoned[marker] = StartCancel(marker);
    }

    private async Task CancelAbandonedAsync(CancellationToken cancellationToken)
    {
        Marker[] earlier;
        lock (_lock)
            earlier = [.. _abandoned.Keys];
        for (var backoffs = 0; ; backoffs++)
        {
            try
            {
                var cancellations = Task.WhenAll(earlier.Select(CancellationOf));
                await CleanUps.UntilCanceledAsync(cancellations, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (GrpcException transient) when (transient.IsTransient())
            {
                await sender.BackOffAsync(backoffs, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>The running attempt to cancel the marker's write, or a new one if the last has failed.</summary>
    private Task CancellationOf(Marker marker)
    {
        lock (_lock)
        {
            if (!_abandoned.TryGetValue(marker, out var attempt))
                return Task.CompletedTask;
            return attempt.IsCompleted ? _abandoned[marker] = StartCancel(marker) : attempt;
        }
    }

    // Call it with the lock held, so that the task cannot remove the marker before the caller has added it.
    private Task StartCancel(Marker marker) =>
        CleanUps.UntilCanceledAsync(Task.Run(() => CancelAsync(marker)), CancellationToken.None);

    private async Task CancelAsync(Marker marker)
    {
        Activity.Current = null;
        await SendAsync(marker.Cancel(), CancellationToken.None).ConfigureAwait(false);
        lock (_lock)
            _abandoned.Remove(marker);
        Return(marker with { Revision = 0 });
    }

    private async Task<Marker> OpenAsync(Marker marker, CancellationToken cancellationToken)
    {
        Task<long>? ended = null;
        for (var backoffs = 0; ; backoffs++)
        {
            var granting = LeaseOtherThan(ended);
            try
            {
                await CleanUps.UntilCanceledAsync(granting, cancellationToken).ConfigureAwait(false);
                var lease = await granting.ConfigureAwait(false);
                var answer = await SendAsync(marker.Open(lease), cancellationToken).ConfigureAwait(false);
                var revision = answer.Succeeded ? answer.Header.Revision : Marker.FoundIn(answer)!.ModRevision;
                return marker with { Revision = revision };
            }
            catch (GrpcException gone) when (gone.Status.Message == LeaseCalls.NotFound)
            {
                ended = granting;
            }
            catch (GrpcException outage)
                when (outage is not KvConfigurationException && outage.IsOutage() && !WriteOutcomes.MayPersist(outage))
            {
                // The grant is shared, so it may have had less time than this caller.
            }

            await sender.BackOffAsync(backoffs, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task<long> LeaseOtherThan(Task<long>? ended)
    {
        lock (_lock)
        {
            if (_lease is null || _lease == ended || _lease is { IsCompleted: true, IsCompletedSuccessfully: false })
                _lease = Task.Run(GrantAsync);
            return _lease;
        }
    }

    private async Task<long> GrantAsync()
    {
        var granted = await _leases.GrantOwnedAsync(LeaseSeconds, CancellationToken.None).ConfigureAwait(false);
        _ = RenewAsync(granted.ID);
        return granted.ID;
    }

    /// <summary>Renews the lease until it is gone or the client is disposed.</summary>
    private async Task RenewAsync(long lease)
    {
        while (!sender.Disposed.IsCancellationRequested)
        {
            try
            {
                var period = TimeSpan.FromSeconds(LeaseSeconds / 3);
                await Task.Delay(period, sender.Options.Time, sender.Disposed).ConfigureAwait(false);
                await foreach (var _ in _leases.KeepAliveAsync(lease).ConfigureAwait(false)) { }
                return;
            }
            catch (Exception failed)
                when (failed is GrpcException or OperationCanceledException or ObjectDisposedException)
            {
                // A refusal may pass, as in a password's rotation. If the lease expires, the next write replaces it.
            }
        }
    }

    private Task<TxnResponse> SendAsync(TxnRequest request, CancellationToken cancellationToken) =>
        sender.TxnIdempotentAsync(request, sender.Options.Time.GetTimestamp(), onDoubt: null, cancellationToken);
}
