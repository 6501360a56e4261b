using System.Net.Http.Headers;
using System.Net.Sockets;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Server;

/// <summary>
/// Carries the exporter's calls to the collector, and warns of those that fail, which the exporter would not report.
/// It connects as members do. It ignores HTTP_PROXY, because .NET cannot send HTTP/2 without TLS through a proxy.
/// </summary>
internal sealed class CollectorConnection(EndpointName collector, ILogger logger)
    : DelegatingHandler(
        new SocketsHttpHandler
        {
            UseProxy = false,
            // Without a limit, a connection attempt that hangs would outlast its export, and hold up the next ones.
            ConnectTimeout = GrpcChannelOptions.ConnectTimeoutDefault,
            ConnectCallback = (_, cancellationToken) => ConnectAsync(collector, cancellationToken),
        }
    )
{
    private readonly LogThrottle _failures = new(TimeProvider.System);

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var response = await base.SendAsync(request, cancellationToken);
            // The status of a gRPC call follows its body.
            await response.Content.LoadIntoBufferAsync(cancellationToken);
            if (FindRefusal(response) is { } refusal)
                Warn(refusal);
            return response;
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or OperationCanceledException)
        {
            Warn(failure is OperationCanceledException ? "no answer in time" : failure.GetBaseException().Message);
            throw;
        }
    }

    private static async ValueTask<Stream> ConnectAsync(EndpointName collector, CancellationToken cancellationToken)
    {
        var socket = await AddressRace.ConnectAsync(
            collector.ToDial(),
            () =>
                collector.SocketPath is null
                    ? new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }
                    : new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified),
            new DialAttempt(target: 0, TimeProvider.System),
            new GrpcChannelOptions(),
            cancellationToken
        );
        return new NetworkStream(socket, ownsSocket: true);
    }

    private static string? FindRefusal(HttpResponseMessage response)
    {
        // A call that ends without a message has its status in the headers.
        HttpHeaders end = response.Headers.Contains("grpc-status") ? response.Headers : response.TrailingHeaders;
        if (!end.NonValidated.TryGetValues("grpc-status", out var status))
            return $"the answer is not gRPC; its HTTP status is {(int)response.StatusCode}";
        if (status.ToString() == "0")
            return null;
        end.NonValidated.TryGetValues("grpc-message", out var message);
        return $"the collector answered with the gRPC status {status}: {Uri.UnescapeDataString(message.ToString())}";
    }

    private void Warn(string error)
    {
        if (_failures.ShouldLog(out var failures))
            logger.Warn(
                "cannot send traces to the collector; check --distributed-tracing-address",
                ("address", collector.Text),
                ("error", error),
                ("failures", failures)
            );
    }
}
