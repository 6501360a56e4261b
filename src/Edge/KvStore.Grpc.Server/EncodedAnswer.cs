using System.Buffers;
using Grpc.Core;

namespace KvStore.Grpc.Server;

/// <summary>
/// An encoded message in several pieces, which are written in order. Their memory may be reused after sending.
/// </summary>
public class EncodedAnswer
{
    /// <summary>
    /// Returned by a call that sets an error status in its context; no message is written. An exception would cost more
    /// than the whole call.
    /// </summary>
    public static EncodedAnswer None { get; } = new();

    public ReadOnlyMemory<byte> Head { get; set; }

    public ReadOnlyMemory<byte> Body { get; set; }

    /// <summary>
    /// Further pieces of the message, written after <see cref="Body"/>. Several answers may share them.
    /// </summary>
    public ReadOnlyMemory<ReadOnlyMemory<byte>> Rest { get; set; }

    public long RestBytes { get; set; }

    /// <summary>
    /// True for a message of a stream that must keep up with the writes of all clients, as a watch must. It is sent in
    /// large chunks, because each chunk waits for several threads, which takes milliseconds on a busy member.
    /// </summary>
    public bool MustKeepUp { get; init; }

    internal static Marshaller<EncodedAnswer> Marshaller { get; } =
        Marshallers.Create<EncodedAnswer>(Write, static _ =>
            throw new NotSupportedException("answers can only be written")
        );

    internal void CopyTo(Span<byte> destination)
    {
        Head.Span.CopyTo(destination);
        destination = destination[Head.Length..];
        if (!Body.IsEmpty)
            Body.Span.CopyTo(destination);
        destination = destination[Body.Length..];
        foreach (ref readonly var piece in Rest.Span)
        {
            piece.Span.CopyTo(destination);
            destination = destination[piece.Length..];
        }
    }

    internal void WriteTo(IBufferWriter<byte> writer)
    {
        writer.Write(Head.Span);
        writer.Write(Body.Span);
        foreach (ref readonly var piece in Rest.Span)
            writer.Write(piece.Span);
    }

    /// <summary>Called when the pieces are no longer used.</summary>
    protected internal virtual void OnSent() { }

    private static void Write(EncodedAnswer answer, SerializationContext context)
    {
        if (ReferenceEquals(answer, None))
            return;
        var length = checked((int)(answer.Head.Length + answer.Body.Length + answer.RestBytes));
        context.SetPayloadLength(length);
        // Use the response's own writer, because the length is known and nothing is compressed.
        ((ResponseBody)context.GetBufferWriter()).Write(answer, length);
        context.Complete();
    }
}
