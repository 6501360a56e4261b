using System.Net;
using Google.Protobuf;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>
/// Makes gRPC calls with a plain HttpClient, so that tests control the headers and bytes on the wire.
/// </summary>
internal sealed class PlainCaller(int port) : IDisposable
{
    private readonly HttpMessageInvoker _http = new(new SocketsHttpHandler { UseProxy = false }, disposeHandler: true);

    public Task<PlainAnswer> CallAsync(string method, IMessage request, params (string Name, string Value)[] headers) =>
        SendAsync(method, Http2Wire.Message(request.ToByteArray()), headers);

    /// <param name="method">The service and method, such as `KV/Range`.</param>
    /// <param name="body">The request message with its five-byte gRPC prefix.</param>
    /// <param name="headers">Headers to send in addition to content-type and te.</param>
    public async Task<PlainAnswer> SendAsync(string method, byte[] body, params (string Name, string Value)[] headers)
    {
        using var request = new HttpRequestMessage(
            HttpMethod.Post,
            new Uri($"http://127.0.0.1:{port}/etcdserverpb.{method}")
        )
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(body),
        };
        request.Content.Headers.TryAddWithoutValidation("content-type", "application/grpc");
        request.Headers.TryAddWithoutValidation("te", "trailers");
        foreach (var (name, value) in headers)
            request.Headers.TryAddWithoutValidation(name, value);
        using var response = await _http.SendAsync(request, CancellationToken.None);
        var messages = await response.Content.ReadAsByteArrayAsync();
        return new PlainAnswer(
            (int)response.StatusCode,
            messages,
            Trailer(response, "grpc-status"),
            Trailer(response, "grpc-message")
        );
    }

    public void Dispose() => _http.Dispose();

    // A response without messages carries its trailers in its headers (gRPC's Trailers-Only form).
    private static string? Trailer(HttpResponseMessage response, string name) =>
        response.TrailingHeaders.TryGetValues(name, out var values) || response.Headers.TryGetValues(name, out values)
            ? string.Join(',', values)
            : null;
}
