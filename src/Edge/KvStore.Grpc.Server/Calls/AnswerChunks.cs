using System.IO.Pipelines;

namespace KvStore.Grpc.Server;

/// <summary>Sends a finished body in pieces, so that the connection does not hold a second copy of it.</summary>
internal static class AnswerChunks
{
    /// <summary>
    /// Half of the web server's buffer for an answer. A large answer is written in pieces of this size, so that other
    /// streams of the connection (a watch) can send in between (W9).
    /// </summary>
    public const int Bytes = 32 * 1024;

    /// <summary>
    /// A turn costs several thread switches and a system call. Turns of this size take 2 ms on a network of 1 Gbit/s.
    /// </summary>
    private const int BytesMax = 256 * 1024;

    /// <summary>
    /// A turn is at most this part of its answer, so that the copies on their way add little to the memory of the
    /// answer.
    /// </summary>
    private const int ChunksMin = 8;

    /// <summary>
    /// A client that takes a turn within this time gets larger ones. Slow clients keep small turns, so that their
    /// progress is seen.
    /// </summary>
    private static readonly TimeSpan _quickChunkTime = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The size of the next turn of <paramref name="answer"/>, after one of <paramref name="bytes"/> took so long.
    /// </summary>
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
        HeldAnswer? held,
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
