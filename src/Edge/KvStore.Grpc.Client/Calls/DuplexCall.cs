using System.Runtime.CompilerServices;
using Google.Protobuf;

namespace KvStore.Grpc.Client;

/// <summary>
/// A call with a stream of messages in both directions. One reader and one writer at a time. Disposing ends the call.
/// </summary>
internal sealed class DuplexCall<TRequest, TResponse>(StreamCall stream, MessageParser<TResponse> parser) : IDisposable
    where TRequest : IMessage<TRequest>
    where TResponse : IMessage<TResponse>
{
    private readonly Func<ReadOnlyMemory<byte>, TResponse> _read = answer => parser.ParseFrom(answer.Span);

    public TResponse Current { get; private set; } = default!;

    /// <summary>Sends one message. Waits if the server reads more slowly than the client sends.</summary>
    public Task WriteAsync(TRequest message, CancellationToken cancellationToken = default) =>
        stream.WriteAsync(message.ToByteArray(), cancellationToken);

    /// <summary>Ends the requests. Responses continue.</summary>
    public Task CompleteAsync() => stream.CompleteAsync();

    /// <summary>
    /// Reads the next message. False if the server ended the call with OK; for another status it throws.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken = default)
    {
        if (!await stream.MoveNextAsync(cancellationToken).ConfigureAwait(false))
            return false;
        Current = CallErrors.Read(_read, stream.Current);
        return true;
    }

    public void Dispose() => stream.Dispose();
}
