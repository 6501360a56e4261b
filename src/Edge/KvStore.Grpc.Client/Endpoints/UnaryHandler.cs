using System.Diagnostics;

namespace KvStore.Grpc.Client;

/// <summary>Sends Grpc.Net.Client's unary requests to the endpoint that the call has chosen.</summary>
/// <param name="endpoint">The endpoint.</param>
/// <param name="isShort">True if no request is longer than <see cref="ShortBytesMax"/>.</param>
internal sealed class UnaryHandler(Endpoint endpoint, bool isShort) : HttpMessageHandler
{
    /// <summary>
    /// Requests up to this size fit one HTTP/2 frame and are copied to an array, which .NET sends with the headers in
    /// one write instead of up to three. Longer requests are streamed, because the server may refuse them early, and
    /// .NET reads no answer until it has sent a whole array.
    /// </summary>
    public const int ShortBytesMax = 16_000;

    [ThreadStatic]
    private static MemoryStream? _buffer;

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        request.Content = isShort ? Copied(request.Content!) : new RepeatableBody(request.Content!);
        return endpoint.SendAsync(request, cancellationToken);
    }

    private static ByteArrayContent Copied(HttpContent message)
    {
        var buffer = _buffer ??= new MemoryStream();
        buffer.SetLength(0);
        var copying = message.CopyToAsync(buffer);
        Debug.Assert(copying.IsCompleted, "a unary request is complete, and writing to memory never waits");
        copying.GetAwaiter().GetResult();
        var content = new ByteArrayContent(buffer.ToArray());
        content.Headers.TryAddWithoutValidation("Content-Type", GrpcHeaders.ContentType);
        // gRPC requests have no content-length, and some servers refuse one.
        content.Headers.ContentLength = null;
        return content;
    }
}
