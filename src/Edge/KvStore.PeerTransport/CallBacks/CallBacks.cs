using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Threading.Channels;
using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>
/// Gets connections from peers that this member cannot dial (ADR 0066). This member sends a request back on the control
/// stream that the peer opened, and the peer's <see cref="CallBackDialer"/> connects. Each side runs the checks for an
/// incoming connection on the other. Any thread.
/// <code>
///   this member                                      the peer
///     ── status OK, with the purpose as text ──►                    on the peer's control stream
///     ◄── upgrade, with kv-call-back: purpose ──                    a new connection; we check the peer
///     ── one frame with our headers ──►                             the peer checks us
///     ◄── status ──
///     ── the frames of a channel, or calls ──►                      an empty frame ends a channel
/// </code>
/// </summary>
internal sealed class CallBacks(PeerTransportOptions options)
{
    /// <summary>
    /// Names the call-back connection that carries <see cref="CarriedCalls"/>. Other call-back connections are named
    /// after their peer channel.
    /// </summary>
    public const string ForCalls = "calls";

    /// <summary>
    /// The capacity of the queue of call-back requests: one per peer channel, and one for the calls' connection.
    /// </summary>
    private const int RequestsMax = 4;

    /// <summary>
    /// Each peer's control streams, newest last. It is a list because we may accept a stream that the peer has already
    /// abandoned after accepting the newer one, which must not be displaced.
    /// </summary>
    private readonly ConcurrentDictionary<MemberId, ImmutableList<Line>> _lines = new();
    private readonly ConcurrentDictionary<
        (MemberId Peer, string Purpose),
        TaskCompletionSource<CalledBackConnection>
    > _awaited = new();

    /// <summary>
    /// Whether asking the peer to connect to us may help after this failure. False if the peer itself refused us,
    /// because it would do so on any connection.
    /// </summary>
    public static bool MayHelpAfter(PeerAnswer failure) =>
        failure.Status.Code
            is not (StatusCode.FailedPrecondition or StatusCode.PermissionDenied or StatusCode.InvalidArgument)
        || failure.IsFromWrongPeer;

    public bool CanAsk(MemberId peer) => _lines.GetValueOrDefault(peer) is [_, ..];

    /// <summary>
    /// Sends our call-back requests on the control stream of a peer, until <paramref name="ended"/> is cancelled.
    /// </summary>
    public async Task AskOnAsync(MemberId peer, Stream control, CancellationToken ended)
    {
        var line = new Line();
        _lines.AddOrUpdate(peer, [line], (_, lines) => lines.Add(line));
        try
        {
            await foreach (var purpose in line.Requests.Reader.ReadAllAsync(ended))
                await control.WriteAsync(PeerGoAway.Encode(new GrpcStatus(StatusCode.OK, purpose)), ended);
        }
        catch (Exception over) when (over is OperationCanceledException or IOException)
        {
            // The stream has ended.
        }
        finally
        {
            _lines.AddOrUpdate(peer, [], (_, lines) => lines.Remove(line));
            _lines.TryRemove(KeyValuePair.Create(peer, ImmutableList<Line>.Empty));
            line.Requests.Writer.Complete();
            line.Ended.SetResult();
        }
    }

    /// <summary>
    /// Asks the peer to call back, and returns the mutually accepted connection. Null if the peer does not connect in
    /// time, or refuses us.
    /// </summary>
    public async Task<CalledBackConnection?> RequestAsync(
        MemberId peer,
        string purpose,
        Metadata headers,
        CancellationToken stop
    )
    {
        if (_lines.GetValueOrDefault(peer) is not [.., var line])
            return null;
        using var late = new CancellationTokenSource(options.ConnectTimeout, options.Time);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(late.Token, stop);
        var arrival = new TaskCompletionSource<CalledBackConnection>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        _awaited[(peer, purpose)] = arrival;
        line.Requests.Writer.TryWrite(purpose);
        await ((Task)Task.WhenAny(arrival.Task, line.Ended.Task))
            .WaitAsync(ending.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _awaited.TryRemove(KeyValuePair.Create((peer, purpose), arrival));
        if (arrival.TrySetCanceled(CancellationToken.None))
            return null;
        var connection = await arrival.Task;
        if (await IsAcceptedAsync(connection.Stream, headers, ending.Token))
            return connection;
        connection.Dispose();
        return null;
    }

    /// <summary>
    /// Gives an upgraded connection that an admitted peer has opened to the call-back request that waits for it.
    /// Completes when the connection is no longer used. <paramref name="abort"/> closes the connection, and is not
    /// called after the task has completed. <paramref name="ended"/> closes it, too.
    /// </summary>
    public async Task HandOverAsync(MemberId peer, string purpose, Stream stream, Action abort, CancellationToken ended)
    {
        using var connection = new CalledBackConnection(stream, abort);
        await using var aborting = ended.Register(abort);
        if (_awaited.TryRemove((peer, purpose), out var arrival) && arrival.TrySetResult(connection))
            await connection.Released;
    }

    private static async Task<bool> IsAcceptedAsync(
        Stream stream,
        Metadata headers,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await stream.WriteAsync(CallFrames.Headers(headers), cancellationToken);
            var verdict = await PeerFrames.ReadOneAsync(stream, PeerGoAway.BytesMax, cancellationToken);
            return PeerGoAway.Decode(verdict).IsOK;
        }
        catch (Exception failed) when (failed is OperationCanceledException or IOException or GrpcException)
        {
            return false;
        }
    }

    private sealed class Line
    {
        public Channel<string> Requests { get; } = Channel.CreateBounded<string>(RequestsMax);

        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
