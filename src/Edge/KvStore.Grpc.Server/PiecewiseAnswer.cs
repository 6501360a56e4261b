namespace KvStore.Grpc.Server;

/// <summary>
/// An answer whose last <see cref="EncodedAnswer.RestBytes"/> bytes are produced while it is being sent.
/// </summary>
/// <param name="pieceBytes">The usual size of a piece.</param>
public abstract class PiecewiseAnswer(int pieceBytes) : EncodedAnswer
{
    /// <summary>
    /// The most bytes per write to a fast client: all that <see cref="NextAsync"/> usually returns at once. Writes are
    /// large because each waits for a thread, which takes milliseconds on a busy member.
    /// </summary>
    internal int ChunkBytesMax => pieceBytes;

    protected internal abstract bool HasNext { get; }

    /// <summary>
    /// The next bytes, valid until the next call. An exception ends the call in the middle of its message.
    /// </summary>
    protected internal abstract ValueTask<ReadOnlyMemory<byte>> NextAsync();
}
