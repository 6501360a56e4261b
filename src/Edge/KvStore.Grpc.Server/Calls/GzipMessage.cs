using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using KvStore.Primitives;

namespace KvStore.Grpc.Server;

/// <summary>
/// Decompresses request messages. As in etcd, only gzip is supported, and answers are not compressed.
/// </summary>
internal static class GzipMessage
{
    /// <summary>The name in `grpc-encoding`.</summary>
    public const string Encoding = "gzip";

    /// <summary>The lengths of gzip's header and trailer.</summary>
    private const int FrameBytes = 10 + 8;

    private const int BufferBytesMin = 4 * 1024;

    /// <summary>
    /// Decompresses a message into an array of the shared pool, which the caller must return. The first
    /// <paramref name="free"/> bytes are left free for the caller. Stops with an error as soon as the message exceeds
    /// <paramref name="bytesMax"/>.
    /// </summary>
    public static byte[] Decompress(in ReadOnlySequence<byte> message, int free, int bytesMax, out int length)
    {
        var buffer = LargeArrays.Pool.Rent(BufferBytesMin);
        length = 0;
        try
        {
            using var plain = new GZipStream(new MemoryStream(message.ToArray()), CompressionMode.Decompress);
            while (plain.Read(buffer, free + length, buffer.Length - free - length) is > 0 and var read)
            {
                length += read;
                if (length > bytesMax)
                    throw new GrpcException(GrpcTexts.TooLargeDecompressed(bytesMax));
                if (free + length == buffer.Length)
                    buffer = Larger(buffer);
            }

            // .NET treats incomplete data as the end, so compare the length with the one in the trailer (RFC 1952,
            // section 2.3.1).
            return LengthIn(message) == length ? buffer : throw new InvalidDataException("unexpected EOF");
        }
        catch (InvalidDataException broken)
        {
            throw new GrpcException(GrpcTexts.NotDecompressed(broken.Message));
        }
    }

    private static long LengthIn(in ReadOnlySequence<byte> message)
    {
        Span<byte> end = stackalloc byte[sizeof(uint)];
        if (message.Length <= FrameBytes)
            return -1;
        message.Slice(message.Length - end.Length).CopyTo(end);
        return BinaryPrimitives.ReadUInt32LittleEndian(end);
    }

    private static byte[] Larger(byte[] full)
    {
        var larger = LargeArrays.Pool.Rent(2 * full.Length);
        full.CopyTo(larger, 0);
        LargeArrays.Pool.Return(full);
        return larger;
    }
}
