using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace KvStore.Server;

/// <summary>Answers probes on --listen-metrics-urls while etcd's data is converted and no node exists: the member is alive, and not ready.</summary>
internal sealed class StartProbes : IAsyncDisposable
{
    private WebApplication? _listener;

    public async Task StartAsync(ServerOptions options, ListenSockets sockets, DescriptorBudget descriptors, ILogger logger)
    {
        if (options.ListenMetrics.Count == 0)
            return;
        _listener = await Listeners.StartAsync(
            sockets, options.ListenMetrics, ClientListeners.MetricsUrls, new GrpcKestrelOptions { ClientPingTimeMin = null },
            _ => TlsSetup.ForListener(options, options.ClientTls, "metrics", logger), logger, pipeline => pipeline.Run(AnswerAsync),
            descriptors.Metrics).ConfigureAwait(false);
    }

    /// <summary>Frees the port for the member's own listener.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_listener is not { } listener)
            return;
        _listener = null;
        using var limit = new CancellationTokenSource(Listeners.StopTime);
        await listener.StopAsync(limit.Token).ConfigureAwait(false);
        await listener.DisposeAsync().ConfigureAwait(false);
    }

    private static Task AnswerAsync(HttpContext http)
    {
        var (code, text) = http.Request.Path.Value switch
        {
            "/livez" or "/livez/serializable_read" => (StatusCodes.Status200OK, "ok\n"),
            "/health" when http.Request.Query["serializable"] == "true" => (StatusCodes.Status200OK, """{"health":"true","reason":""}"""),
            "/health" => (StatusCodes.Status503ServiceUnavailable, """{"health":"false","reason":"converting the data directory of etcd"}""" + "\n"),
            _ => (StatusCodes.Status503ServiceUnavailable, "converting the data directory of etcd\n"),
        };
        http.Response.StatusCode = code;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(text);
    }
}
