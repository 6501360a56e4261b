namespace KvStore.Grpc.Server;

/// <summary>An answer whose <see cref="EncodedAnswer.RestBytes"/> after the body are made while it is sent.</summary>
/// <param name="pieceBytes">The usual size of a piece.</param>
public abstract class PiecewiseAnswer(int pieceBytes) : EncodedAnswer
{
    /// <summary>
    /// A quick client gets a whole piece at once. Each turn waits for a thread, which takes milliseconds on a busy
    /// member.
    /// </summary>
    internal int ChunkBytesMax => pieceBytes;

    /// <summary>
    /// The next bytes, valid until the next call; empty at the end. An exception ends the call in the middle of its
    /// message.
    /// </summary>
    protected internal abstract ValueTask<ReadOnlyMemory<byte>> NextAsync();
}
