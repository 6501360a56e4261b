using Grpc.Core;

namespace KvStore.Grpc.Server;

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
