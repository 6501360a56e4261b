namespace KvStore.Grpc.Server;

/// <summary>
/// An answer whose last <see cref="EncodedAnswer.RestBytes"/> bytes are produced while it is being sent.
/// </summary>
/// <param name="pieceBytes">The usual size of a piece.</param>
public abstract class PiecewiseAnswer(int pieceBytes) : EncodedAnswer
{
    /// <summary>
    /// The largest chunk for a fast client: a whole piece, because each write waits for a thread, for milliseconds on a
    /// busy member.
    /// </summary>
    internal int ChunkBytesMax => pieceBytes;

    /// <summary>
    /// The next bytes, valid until the next call; empty at the end. An exception ends the call in the middle of its
    /// message.
    /// </summary>
    protected internal abstract ValueTask<ReadOnlyMemory<byte>> NextAsync();
}
