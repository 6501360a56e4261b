using Google.Protobuf;

namespace KvStore.Grpc.Client;

/// <summary>The stream of responses to one request. One reader at a time. Disposing ends the call.</summary>
internal sealed class ServerStreamingCall<TResponse>(StreamCall stream, MessageParser<TResponse> parser) : IDisposable
    where TResponse : IMessage<TResponse>
{
    private readonly Func<ReadOnlyMemory<byte>, TResponse> _read = answer => parser.ParseFrom(answer.Span);

    /// <summary>
    /// Reads the next message. False if the server ended the call with OK; for another status it throws.
    /// </summary>
    public async ValueTask<bool> MoveNextAsync(CancellationToken cancellationToken = default)
    {
        if (!await stream.MoveNextAsync(cancellationToken).ConfigureAwait(false))
            return false;
        Current = CallErrors.Read(_read, stream.Current);
        return true;
    }

    public TResponse Current { get; private set; } = default!;

    public void Dispose() => stream.Dispose();
}
