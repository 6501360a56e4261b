using System.Runtime.CompilerServices;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// A watch that continues after connection failures. A broken stream is opened again at the revision after the last received one, so that no event is lost or
/// repeated. Fragments are joined if the request asks for them. Only one reader is allowed; another thread may request progress.
/// </summary>
public sealed class Watcher
{
    private readonly CallSender _sender;
    private readonly KeyPrefix _prefix;
    private readonly WatchCreateRequest _request;
    private readonly bool _requiresLeader;
    private readonly TimeSpan? _outageTimeout;
    private DuplexCall<WatchRequest, WatchResponse>? _stream;
    private string? _token;
    private bool _isTokenRefused;
    private int _refusals;
    private GrpcException? _lastFailure;
    private long? _interruptedAt;

    internal Watcher(CallSender sender, KeyPrefix prefix, WatchCreateRequest request, bool requiresLeader, TimeSpan? outageTimeout)
    {
        _sender = sender;
        _prefix = prefix;
        _request = prefix.Add(request);
        _requiresLeader = requiresLeader;
        _outageTimeout = outageTimeout;
    }

    /// <summary>
    /// Returns the server's answers. The first one is the confirmation (`created`). Ends after an answer with `canceled`, which contains the reason, such as a
    /// compacted revision or a missing permission.
    /// </summary>
    public async IAsyncEnumerable<WatchResponse> ReadAllAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var confirmed = false;
        var canceled = false;
        var pauses = 0;
        using var end = new WaitEnd(cancellationToken, _sender.Disposed);
        while (!canceled)
        {
            using var stream = await OpenAsync(end).ConfigureAwait(false);
            while (!canceled && stream is not null && await NextAsync(stream, end).ConfigureAwait(false) is { } answer)
            {
                (canceled, pauses, _lastFailure, _interruptedAt) = (answer.Canceled, 0, null, null);
                if (!Follow(answer) || (answer.Created && !answer.Canceled && confirmed))
                    continue;
                confirmed |= answer.Created;
                yield return _prefix.Strip(answer);
            }

            Volatile.Write(ref _stream, null);
            if (canceled)
                break;
            if (confirmed && pauses == 0)
                _sender.Telemetry.OnWatchInterrupted(_request.StartRevision, _lastFailure?.Message ?? "the member ended the stream");
            ThrowIfOutageIsTooLong();
            // A learner's refusal is no outage: the next endpoint gets its turn soon.
            await _sender.PauseAsync(_refusals > 0 ? 0 : pauses++, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Requests a progress notification. Does nothing while the stream is being opened again. Only one thread may call this at a time.</summary>
    public async Task RequestProgressAsync(CancellationToken cancellationToken = default)
    {
        _sender.ThrowIfDisposed();
        if (Volatile.Read(ref _stream) is not { } stream)
            return;
        try
        {
            await stream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() }, cancellationToken).ConfigureAwait(false);
        }
        catch (GrpcException failed) when (MayOpenAnother(failed))
        {
            // The reader notices the broken stream too, and opens a new one.
        }
    }

    /// <summary>The error for an answer with `canceled`.</summary>
    internal Exception Why(WatchResponse answer)
    {
        if (answer.CompactRevision != 0)
            return new CompactedException(new Revision(answer.CompactRevision));
        var code = answer.CancelReason.Contains("permission denied", StringComparison.Ordinal) ? StatusCode.PermissionDenied : StatusCode.FailedPrecondition;
        return _sender.Reachability.WithMissingPassword(new GrpcException(code, answer.CancelReason.Length > 0 ? answer.CancelReason : "etcdserver: watch canceled"));
    }

    private void ThrowIfOutageIsTooLong()
    {
        if (_outageTimeout is not { } limit || _sender.Options.Time.GetElapsedTime(_interruptedAt ??= _sender.Options.Time.GetTimestamp()) < limit)
            return;
        throw new GrpcException(new GrpcStatus(StatusCode.Unavailable, $"the watch could not continue within {limit}"), inner: _lastFailure)
        {
            Endpoint = _lastFailure?.Endpoint,
            // A stream does not know which endpoint answered it.
            Detail = _lastFailure is { NeverSent: false, Endpoint: null } answered
                ? $"{string.Join(" or ", _sender.Reachability.Endpoints)}: {answered.Message}"
                : _sender.Reachability.Describe(_lastFailure),
        };
    }

    private async Task<DuplexCall<WatchRequest, WatchResponse>?> OpenAsync(WaitEnd end)
    {
        var cancellationToken = end.Token;
        DuplexCall<WatchRequest, WatchResponse>? stream = null;
        try
        {
            _token = _isTokenRefused
                ? await _sender.Token.RenewAsync(_token, cancellationToken).ConfigureAwait(false)
                : await _sender.Token.CurrentAsync(cancellationToken).ConfigureAwait(false);
            stream = _sender.Duplex<WatchRequest, WatchResponse>(
                "/etcdserverpb.Watch/Watch", WatchResponse.Parser, _token, _requiresLeader, cancellationToken);
            await stream.WriteAsync(new WatchRequest { CreateRequest = _request }, cancellationToken).ConfigureAwait(false);
            Volatile.Write(ref _stream, stream);
            return stream;
        }
        catch (Exception ended) when (ended is OperationCanceledException or GrpcException && cancellationToken.IsCancellationRequested)
        {
            stream?.Dispose();
            throw end.Replace(ended as OperationCanceledException ?? new OperationCanceledException())!;
        }
        catch (GrpcException failed) when (MayOpenAnother(failed))
        {
            _lastFailure = failed;
            stream?.Dispose();
            return null;
        }
    }

    /// <summary>The next complete answer. Null if the stream broke and the watch can continue on a new one.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<WatchResponse?> NextAsync(DuplexCall<WatchRequest, WatchResponse> stream, WaitEnd end)
    {
        WatchResponse? begun = null;
        try
        {
            while (await stream.MoveNextAsync(end.Token).ConfigureAwait(false))
            {
                var piece = stream.Current;
                if (piece.Canceled && MayRenewToken(piece.CancelReason))
                    return null;
                _isTokenRefused &= piece.Canceled;
                _refusals = 0;
                begun = Joined(begun, piece);
                if (!begun.Fragment)
                    return begun;
            }

            return null;
        }
        catch (Exception ended) when (end.Replace(ended) is { } replaced)
        {
            throw replaced;
        }
        catch (GrpcException failed) when (MayOpenAnother(failed))
        {
            _lastFailure = failed;
            // Drops received fragments, because the next stream starts with their revision.
            return null;
        }
    }

    private static WatchResponse Joined(WatchResponse? begun, WatchResponse piece)
    {
        if (begun is null)
            return piece;
        begun.Events.Add(piece.Events);
        begun.Fragment = piece.Fragment;
        return begun;
    }

    private bool MayOpenAnother(GrpcException failed) => CallSender.MayResume(failed) || _sender.MayTryNext(failed, ref _refusals) || MayRenewToken(failed.Message);

    /// <summary>A refused token is replaced only once.</summary>
    private bool MayRenewToken(string refusal)
    {
        if (_isTokenRefused || !_sender.Token.Mends(refusal, _token))
            return false;
        _isTokenRefused = true;
        return true;
    }

    /// <summary>Sets the start of the next stream to the revision after this answer. False if the answer contains nothing new.</summary>
    private bool Follow(WatchResponse answer)
    {
        if (answer.Canceled)
            return true;
        if (answer.Created)
        {
            if (_request.StartRevision == 0)
                _request.StartRevision = answer.Header.Revision + 1;
            return true;
        }

        if (answer.Events.Count == 0)
        {
            // A progress notification means that all events up to its revision were sent.
            _request.StartRevision = Math.Max(_request.StartRevision, answer.Header.Revision + 1);
            return true;
        }

        // An answer is either completely new or completely old, because a revision is never split over two answers.
        var last = answer.Events[^1].Kv.ModRevision;
        if (last < _request.StartRevision)
            return false;
        _request.StartRevision = last + 1;
        return true;
    }
}

/// <summary>The options of a watch.</summary>
public sealed record WatchOptions
{
    /// <summary>The first revision to receive. Zero: only changes from now on.</summary>
    public Revision From { get; init; }

    /// <summary>Each event contains the previous entry of the key.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>
    /// While there are no changes, the server sends a batch without events from time to time. It contains the current revision, from which a new watch can
    /// continue.
    /// </summary>
    public bool WithProgress { get; init; }

    /// <summary>Do not receive puts.</summary>
    public bool IgnoresPuts { get; init; }

    /// <summary>Do not receive deletions.</summary>
    public bool IgnoresDeletes { get; init; }

    /// <summary>
    /// True: continue at another member if this one has no leader. False: if the member is cut off from the cluster, the watch receives nothing until the member is
    /// connected again.
    /// </summary>
    public bool RequiresLeader { get; init; } = true;

    /// <summary>
    /// How long an interrupted watch tries to continue. The first attempt that fails after this time ends the watch with a <see cref="GrpcException"/>, which
    /// names the endpoints and the causes. Null: no limit.
    /// </summary>
    public TimeSpan? OutageTimeout { get; init => field = value == Timeout.InfiniteTimeSpan ? null : value; }
}

/// <summary>
/// A watch cannot continue, because the revision that it needs was compacted. It has missed changes. Read the keys again, and start a new watch from the
/// revision after that read.
/// </summary>
public sealed class CompactedException : Exception
{
    /// <param name="compactRevision">The oldest available revision.</param>
    public CompactedException(Revision compactRevision)
        : base($"etcdserver: mvcc: required revision has been compacted (the oldest is {compactRevision})") => CompactRevision = compactRevision;

    /// <summary>The oldest available revision.</summary>
    public Revision CompactRevision { get; }
}
