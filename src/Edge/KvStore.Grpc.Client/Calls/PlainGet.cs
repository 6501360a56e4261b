using System.Net;
using System.Net.Http.Headers;

namespace KvStore.Grpc.Client;

/// <summary>
/// Reads an HTTP path of a server as text, such as its metrics or health. Uses HTTP/1.1, because servers treat all
/// HTTP/2 requests without TLS as gRPC.
/// </summary>
internal static class PlainGet
{
    public static async Task<string> RunAsync(
        EndpointPool pool,
        GrpcChannelOptions channel,
        string path,
        CallOptions call,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CallDeadline(call.Timeout, channel.Time, cancellationToken);
        var endpoint = pool.Next();
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(endpoint.Name.Address, path))
            {
                Version = HttpVersion.Version11,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            };
            request.Headers.UserAgent.Add(ProductInfoHeaderValue.Parse(channel.UserAgent));
            using var response = await endpoint.SendAsync(request, deadline.Token).ConfigureAwait(false);
            if (response.StatusCode != HttpStatusCode.OK)
                throw new GrpcException(HttpStatusMapping.Unexpected((int)response.StatusCode, contentType: null));
            return await response.Content.ReadAsStringAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (Exception exception)
            when (exception is HttpRequestException or IOException or OperationCanceledException)
        {
            throw TransportErrors.Translate(exception, deadline, endpoint.Label);
        }
    }
}
