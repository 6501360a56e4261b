using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>
/// Sends a finished body in chunks, so that the connection does not hold a second copy of it. The rules for their size
/// do not apply to a stream with one of the <see cref="LargeChunks"/>.
/// </summary>
internal static class AnswerChunks
{
    /// <summary>
    /// The smallest chunk: half of Kestrel's response buffer. Between the chunks of a large answer, other streams of
    /// the connection, such as watches, can send (W9).
    /// </summary>
    public const int Bytes = 32 * 1024;

    /// <summary>
    /// The largest chunk, which takes 2 ms at 1 Gbit/s. Each chunk costs several thread switches and a system call.
    /// </summary>
    public const int BytesMax = 256 * 1024;

    /// <summary>
    /// A chunk grows to at most its answer's size divided by this, so that chunks in flight add little memory.
    /// </summary>
    private const int ChunksMin = 8;

    /// <summary>
    /// A client that reads a chunk within this time gets larger chunks. Slow clients keep small chunks, so that their
    /// progress is visible.
    /// </summary>
    private static readonly TimeSpan _quickChunkTime = TimeSpan.FromMilliseconds(20);

    /// <summary>The size of the next chunk, given the size of the last chunk and how long that one took.</summary>
    public static int Next(int bytes, TimeSpan took, EncodedAnswer? answer)
    {
        var bytesMax = answer is PiecewiseAnswer pieces
            ? pieces.ChunkBytesMax
            : Math.Min(BytesMax, (answer?.Body.Length ?? 0) / ChunksMin);
        if (took > _quickChunkTime || bytes > bytesMax)
            return Bytes;
        return 2 * bytes <= bytesMax ? 2 * bytes : bytes;
    }

    /// <param name="reader">The connection's writer.</param>
    /// <param name="body">The whole body.</param>
    /// <param name="held">The counted memory of a large answer; null for a small one.</param>
    /// <param name="cancellationToken">Cancelled when the request ends.</param>
    public static async ValueTask<FlushResult> WriteAsync(
        PipeWriter reader,
        ReadOnlyMemory<byte> body,
        BudgetHold? held,
        CancellationToken cancellationToken
    )
    {
        FlushResult flushed;
        do
        {
            var chunk = body[..Math.Min(body.Length, Bytes)];
            body = body[chunk.Length..];
            held?.OnOffered();
            flushed = await reader.WriteAsync(chunk, cancellationToken).ConfigureAwait(false);
            held?.OnTaken();
        } while (!body.IsEmpty && !flushed.IsCompleted);
        return flushed;
    }
}
