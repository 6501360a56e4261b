using System.Runtime.CompilerServices;
using Grpc.Core;

namespace KvStore.Grpc.Client;

/// <summary>
/// A call with a stream of encoded messages in both directions. One reader and one writer at a time, on any threads.
/// Disposing ends the call. If it was still open, the server sees a cancellation.
/// </summary>
internal sealed class StreamCall : IDisposable
{
    private readonly CallDeadline _deadline;
    private readonly AsyncDuplexStreamingCall<EncodedMessage, EncodedMessage> _call;
    private readonly CancellationToken _ending;
    private readonly int _sendBytesMax;

    // If a caller stops waiting for a read, the next read continues it, so that no message is lost.
    private Task<bool>? _reading;

    // The last write, which may outlast its caller's wait. Grpc.Net.Client accepts one message at a time.
    private Task _writing = Task.CompletedTask;
    private EncodedMessage? _current;
    private bool _ended;

    internal StreamCall(
        CallInvoker calls,
        Method<EncodedMessage, EncodedMessage> method,
        CallOptions call,
        GrpcChannelOptions channel,
        CancellationToken cancellationToken
    )
    {
        _sendBytesMax = channel.SendBytesMax;
        _deadline = new CallDeadline(call.Timeout, channel.Time, cancellationToken);
        _ending = _deadline.Token;
        _call = calls.AsyncDuplexStreamingCall(method, host: null, PackageOptions.Of(call, _deadline, _ending));
    }

    /// <summary>The last message that was read; valid until the next read.</summary>
    public ReadOnlyMemory<byte> Current => _current?.Bytes ?? default;

    /// <summary>Sends one message. Waits if the server reads more slowly than the client sends.</summary>
    public async Task WriteAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken = default)
    {
        UnaryCall.CheckLength(message.Length, _sendBytesMax);
        try
        {
            await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
            _writing = _call.RequestStream.WriteAsync(new EncodedMessage(message), CancellationToken.None);
            await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure)
            when (failure is RpcException or HttpRequestException or IOException or ObjectDisposedException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw CallErrors.Translate(failure, _deadline);
        }
    }

    /// <summary>Ends the requests. Responses continue.</summary>
    public async Task CompleteAsync()
    {
        await _writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Reads the next message. False if the server ended the call with OK; for another status it throws.
    /// </summary>
    public ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken = default)
    {
        if (_ended)
            return new(false);
        _reading ??= BeginRead();
        return _reading.IsCompletedSuccessfully
            ? new(EndRead(_reading.Result))
            : WaitForReadAsync(_reading, cancellationToken);
    }

    public void Dispose()
    {
        _call.Dispose();
        _deadline.Dispose();
        _ = _reading?.ContinueWith(
            static task => task.Exception,
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted,
            TaskScheduler.Default
        );
        if (!_writing.IsCompletedSuccessfully)
            _ = _writing.ContinueWith(
                static task => task.Exception,
                CancellationToken.None,
                TaskContinuationOptions.OnlyOnFaulted,
                TaskScheduler.Default
            );
    }

    /// <summary>
    /// Sends the only request. Do not wait for it: if it fails, the reader gets the status with the reason.
    /// </summary>
    internal async Task PostAsync(ReadOnlyMemory<byte> message)
    {
        var writing = WriteAsync(message);
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (writing.IsCompletedSuccessfully)
            await CompleteAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task<bool> BeginRead()
    {
        _current?.Dispose();
        _current = null;
        try
        {
            return _call.ResponseStream.MoveNext(CancellationToken.None);
        }
        catch (ObjectDisposedException disposed)
        {
            return Task.FromException<bool>(disposed);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<bool> WaitForReadAsync(Task<bool> reading, CancellationToken cancellationToken)
    {
        try
        {
            // The call's own token ends the read anyway, so passing it again would only cost a task per message.
            return EndRead(
                await reading
                    .WaitAsync(cancellationToken == _ending ? CancellationToken.None : cancellationToken)
                    .ConfigureAwait(false)
            );
        }
        catch (RpcException failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            _ended = true;
            throw CallErrors.Translate(failure, _deadline);
        }
    }

    private bool EndRead(bool hasMessage)
    {
        _ended = !hasMessage;
        _reading = null;
        _current = hasMessage ? _call.ResponseStream.Current : null;
        return hasMessage;
    }
}
