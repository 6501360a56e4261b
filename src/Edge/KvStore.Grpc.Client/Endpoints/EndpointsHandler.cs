namespace KvStore.Grpc.Client;

/// <summary>
/// Sends Grpc.Net.Client's streams to the endpoints, round-robin. Failures are thrown as <see cref="GrpcException"/>
/// with the texts of etcd's client, and become the cause of that library's exception.
/// </summary>
internal sealed class EndpointsHandler(EndpointPool pool) : HttpMessageHandler
{
    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var path = request.RequestUri!.AbsolutePath;
        request.Content = new RepeatableBody(request.Content!);
        for (var attempt = 1; ; attempt++)
        {
            var endpoint = await pool.NextForStreamAsync(cancellationToken).ConfigureAwait(false);
            request.RequestUri = new Uri(endpoint.Name.Address, path);
            var call = endpoint.Silence?.BeginCall();
            try
            {
                var response = ReadAheadStream.WrapBodyOf(
                    await endpoint.SendAsync(request, cancellationToken).ConfigureAwait(false),
                    call
                );
                call = null;
                return response;
            }
            catch (HttpRequestException failure) when (TransportErrors.NeverSent(failure))
            {
                // Nothing was sent, so the next endpoint gets the same request.
                if (attempt >= pool.Count)
                    throw TransportErrors.Unreachable(failure, endpoint);
            }
            finally
            {
                call?.Dispose();
            }
        }
    }
}
