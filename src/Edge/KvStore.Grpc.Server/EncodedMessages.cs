using System.Buffers;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;

namespace KvStore.Grpc.Server;

/// <summary>
/// Methods for <see cref="ServerServiceDefinition"/> whose answers stay encoded, or messages in both directions.
/// </summary>
public static class EncodedMethod
{
    public static Method<EncodedRequest, EncodedAnswer> Of(RpcMethod method) => Of(method, EncodedRequest.Marshaller);

    public static Method<EncodedRequest, EncodedAnswer> Of(ServiceDescriptor service, string name) =>
        Of(RpcMethod.From(service.FindMethodByName(name)));

    /// <summary>Requests are parsed into generated messages; answers stay encoded.</summary>
    public static Method<TRequest, EncodedAnswer> Of<TRequest>(
        ServiceDescriptor service,
        string name,
        MessageParser<TRequest> requests
    )
        where TRequest : class, IMessage<TRequest> =>
        Of(
            RpcMethod.From(service.FindMethodByName(name)),
            Marshallers.Create(
                static (TRequest _, SerializationContext _) =>
                    throw new NotSupportedException("requests can only be read"),
                context => requests.ParseFrom(context.PayloadAsReadOnlySequence())
            )
        );

    private static Method<TRequest, EncodedAnswer> Of<TRequest>(RpcMethod method, Marshaller<TRequest> requests) =>
        new(
            method.Shape switch
            {
                RpcShape.Unary => MethodType.Unary,
                RpcShape.ServerStreaming => MethodType.ServerStreaming,
                RpcShape.ClientStreaming => MethodType.ClientStreaming,
                _ => MethodType.DuplexStreaming,
            },
            method.Service,
            method.Name,
            requests,
            EncodedAnswer.Marshaller
        );
}

/// <summary>
/// A message as the client encoded it. It is read in place, so it is valid only until the next message of a stream is
/// read, or until the call ends.
/// </summary>
public sealed class EncodedRequest
{
    private EncodedRequest(ReadOnlyMemory<byte> bytes) => Bytes = bytes;

    public ReadOnlyMemory<byte> Bytes { get; }

    internal static Marshaller<EncodedRequest> Marshaller { get; } =
        Marshallers.Create(
            static (EncodedRequest _, SerializationContext _) =>
                throw new NotSupportedException("requests can only be read"),
            // RequestBody puts every message into one piece of memory.
            static context => new EncodedRequest(context.PayloadAsReadOnlySequence().First)
        );
}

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

/// <summary>
/// An encoded message in several pieces, which are written one after another. The pieces may change after sending.
/// </summary>
public class EncodedAnswer
{
    /// <summary>
    /// Returned by a call that sets an error status in its context. Nothing is written. An exception would cost more
    /// than the whole call.
    /// </summary>
    public static EncodedAnswer None { get; } = new();

    public ReadOnlyMemory<byte> Head { get; set; }

    public ReadOnlyMemory<byte> Body { get; set; }

    /// <summary>Written after the body: many pieces that several answers share.</summary>
    public ReadOnlyMemory<ReadOnlyMemory<byte>> Rest { get; set; }

    /// <summary>Total length of <see cref="Rest"/>.</summary>
    public long RestBytes { get; set; }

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
