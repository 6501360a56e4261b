using System.Collections.Concurrent;
using System.Threading.Channels;
using KvStore.Grpc;

namespace KvStore.PeerTransport;

/// <summary>
/// Sends calls to a peer that this member cannot dial, over a connection that the peer opens when the first call needs
/// it. A call is sent at most once. Any thread.
/// </summary>
internal sealed class CarriedCalls(PeerLink link)
{
    private readonly Lock _lock = new();
    private readonly Channel<TaskCompletionSource<Connected?>> _wanted = Channel.CreateBounded<
        TaskCompletionSource<Connected?>
    >(1);
    private TaskCompletionSource<Connected?>? _connection;
    private long _numbers;

    /// <summary>Requests a connection whenever a call needs one, until cancelled.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var closing = stop.Register(() => _wanted.Writer.Complete());
        await foreach (var wanted in _wanted.Reader.ReadAllAsync(CancellationToken.None))
        {
            using (var connection = await link.RequestCallBackAsync(CallBacks.ForCalls, stop))
            {
                if (connection is not null)
                    await CarryAsync(connection, wanted, stop);
            }

            lock (_lock)
                _connection = null;
            wanted.TrySetResult(null);
        }
    }

    /// <summary>On failure, throws <see cref="GrpcException"/> with the status that a gRPC call would have.</summary>
    public async Task<ReadOnlyMemory<byte>> CallAsync(
        Metadata headers,
        ReadOnlyMemory<byte> body,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        if (body.Length > link.Options.CallBytesMax)
            throw new GrpcException(GrpcTexts.TooLarge(body.Length, link.Options.CallBytesMax));
        using var late = new CancellationTokenSource(LongTimes.Limit(timeout), link.Options.Time);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            var connected = await ConnectAsync().WaitAsync(ending.Token) ?? throw NotConnected();
            return await CallAsync(connected, headers, body, ending.Token);
        }
        catch (OperationCanceledException)
        {
            throw cancellationToken.IsCancellationRequested
                ? new GrpcException(StatusCode.Canceled, GrpcTexts.Canceled)
                : new GrpcException(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded);
        }
    }

    private Task<Connected?> ConnectAsync()
    {
        lock (_lock)
        {
            if (_connection is null)
            {
                _connection = new(TaskCreationOptions.RunContinuationsAsynchronously);
                if (!_wanted.Writer.TryWrite(_connection))
                    _connection.SetResult(null);
            }

            return _connection.Task;
        }
    }

    private async Task<ReadOnlyMemory<byte>> CallAsync(
        Connected connected,
        Metadata headers,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    )
    {
        var number = Interlocked.Increment(ref _numbers);
        var answer = new TaskCompletionSource<(GrpcStatus Status, byte[] Body)>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        connected.Waiting[number] = answer;
        try
        {
            await connected.Requests.Writer.WriteAsync(
                CallFrames.Request(number, headers, body.Span),
                cancellationToken
            );
            var (status, bytes) = await answer.Task.WaitAsync(cancellationToken);
            return status.IsOK ? bytes : throw new GrpcException(status);
        }
        catch (ChannelClosedException)
        {
            throw NotConnected();
        }
        finally
        {
            if (connected.Waiting.TryRemove(number, out _))
                connected.Requests.Writer.TryWrite(CallFrames.Cancel(number));
        }
    }

    private async Task CarryAsync(
        CalledBackConnection connection,
        TaskCompletionSource<Connected?> wanted,
        CancellationToken stop
    )
    {
        var connected = new Connected();
        using var over = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var writing = CallFrames.WriteAllAsync(connected.Requests, connection.Stream, over.Token);
        wanted.SetResult(connected);
        try
        {
            var frames = new PeerFrames(connection.Stream, link.Options.AnswerBytesMax);
            while (await frames.MoveNextAsync(stop))
            {
                var (number, status, body) = CallFrames.ReadAnswer(frames.Current.Span);
                if (connected.Waiting.TryRemove(number, out var answer))
                    answer.TrySetResult((status, body));
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or IOException or GrpcException)
        {
            // Waiting calls are failed below, and the next call requests a new connection.
        }

        await over.CancelAsync();
        // The writer closes the queue as it ends, so each call is either refused by the queue or failed below.
        await writing;
        foreach (var answer in connected.Waiting.Values)
            answer.TrySetResult(
                (new GrpcStatus(StatusCode.Unavailable, $"the connection from member {link.Member} was lost"), [])
            );
    }

    private GrpcException NotConnected() =>
        new(StatusCode.Unavailable, $"member {link.Member} cannot be dialled, and has not called back")
        {
            NeverSent = true,
        };

    private sealed class Connected
    {
        public Channel<byte[]> Requests { get; } = CallFrames.NewQueue();

        public ConcurrentDictionary<long, TaskCompletionSource<(GrpcStatus Status, byte[] Body)>> Waiting { get; } =
            new();
    }
}
