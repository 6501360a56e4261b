using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Platform;

namespace KvStore.Ctl;

/// <summary>
/// Stops reading input that is too large to be sent. etcdctl reads all input first, which may exhaust memory or never
/// end.
/// </summary>
/// <param name="sendBytesMax">--max-request-bytes.</param>
internal readonly struct InputLimit(int sendBytesMax)
{
    /// <summary>
    /// Input up to this size is always read, so that a request that is a little too large gets etcdctl's error with its
    /// exact size.
    /// </summary>
    public const int BytesMin = 16 << 20;

    /// <summary>A byte in a quoted text takes up to four characters.</summary>
    private const long CharactersPerByte = 4;

    /// <summary>
    /// The maximum length of a value or a line. No member accepts more than <see cref="RequestSizes.RequestBytesMax"/>.
    /// </summary>
    public int BytesMax => (int)Math.Clamp(CharactersPerByte * sendBytesMax, BytesMin, RequestSizes.RequestBytesMax);

    /// <summary>Reads all input, which has one char per byte.</summary>
    public ByteString ReadValue(TextReader input)
    {
        using var value = new MemoryStream();
        var characters = new char[64 * 1024];
        var bytes = new byte[64 * 1024];
        while (input.Read(characters) is > 0 and var length)
        {
            if (value.Length + length > BytesMax)
                throw TooLarge(BytesMax);
            value.Write(bytes, 0, System.Text.Encoding.Latin1.GetBytes(characters, 0, length, bytes, 0));
        }

        return UnsafeByteOperations.UnsafeWrap(value.GetBuffer().AsMemory(0, (int)value.Length));
    }

    /// <summary>Throws if a request is already too large to send. Call it before adding more.</summary>
    public void CheckSize(long requestBytes)
    {
        if (requestBytes > Math.Min(sendBytesMax, BytesMax))
            throw TooLarge(requestBytes);
    }

    private GrpcException TooLarge(long bytes) =>
        new(
            StatusCode.ResourceExhausted,
            FormattableString.Invariant(
                $"trying to send message larger than max (more than {bytes} vs. {Math.Min(sendBytesMax, BytesMax)})"
            )
        );
}
