using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Answers health probes with "alive, but not ready" before the member takes part: its data is being converted, or
/// a member waits without data or behind a fence.
/// </summary>
internal sealed class StartProbes(
    ServerOptions options,
    ListenSockets sockets,
    DescriptorBudget descriptors,
    ILogger logger
) : IAsyncDisposable
{
    /// <summary>
    /// The client port opens for health probes once the conversion of the data has taken this long. A shorter
    /// conversion fails no liveness probe.
    /// </summary>
    private static readonly TimeSpan _longConversion = TimeSpan.FromSeconds(2);

    private WebApplication? _metrics;
    private volatile RequestDelegate? _member;
    private volatile string _reason = "";

    /// <summary>Why the member is not ready.</summary>
    public string Reason
    {
        get => _reason;
        set => _reason = value;
    }

    /// <summary>Listens on --listen-metrics-urls until this object is disposed.</summary>
    public async Task StartAsync(string reason)
    {
        Reason = reason;
        if (options.ListenMetrics.Count > 0)
            _metrics ??= await ListenAsync(options.ListenMetrics, ClientListeners.MetricsUrls, speaksHttp2: true);
    }

    /// <summary>
    /// Lets the member answer on the existing metrics listener. A new listener would briefly refuse probes.
    /// </summary>
    /// <returns>False if there is no such listener.</returns>
    public bool TryHandOver(RequestDelegate answer)
    {
        _member = answer;
        return _metrics is not null;
    }

    /// <summary>
    /// Waits for the conversion. If it takes long, the client port answers probes too, but no gRPC calls.
    /// </summary>
    public async Task DuringAsync(Task conversion)
    {
        var hasHttpPort = options.ListenClientHttp.Count > 0;
        var urls = hasHttpPort ? options.ListenClientHttp : options.ListenClient;
        var flag = hasHttpPort ? ClientListeners.HttpUrls : ClientListeners.ClientUrls;
        WebApplication? clients = null;
        try
        {
            if (await Task.WhenAny(conversion, Task.Delay(_longConversion)) != conversion)
                clients = await ListenAsync(urls, flag, speaksHttp2: false);
        }
        finally
        {
            // Wait even if the port could not be opened: the caller must not release etcd's locks during the
            // conversion.
            await conversion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Listeners.StopAsync(clients);
        }

        await conversion;
    }

    public async ValueTask DisposeAsync() => await Listeners.StopAsync(Interlocked.Exchange(ref _metrics, null));

    private Task<WebApplication> ListenAsync(IReadOnlyList<ServerUrl> urls, string flag, bool speaksHttp2)
    {
        var role = flag == ClientListeners.MetricsUrls ? "metrics" : "client";
        var listener = new ListenerOptions
        {
            Urls = urls,
            Flag = flag,
            Limits = ClientListeners.Limits(options, ClientListeners.MetricsUrls) with { SpeaksHttp2 = speaksHttp2 },
            Tls = _ => TlsSetup.ForListener(options, options.ClientTls, role, logger),
            Pipeline = pipeline => pipeline.Run(http => _member is { } member ? member(http) : AnswerAsync(http)),
            Connections = descriptors.Metrics,
        };
        return Listeners.StartAsync(sockets, listener, logger);
    }

    private Task AnswerAsync(HttpContext http)
    {
        var reason = Reason;
        var escaped = JsonEncodedText.Encode(reason, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
        var (code, text) = http.Request.Path.Value switch
        {
            "/livez" or "/livez/serializable_read" => (StatusCodes.Status200OK, "ok\n"),
            "/health" when http.Request.Query["serializable"] == "true" => (
                StatusCodes.Status200OK,
                """{"health":"true","reason":""}"""
            ),
            "/health" => (
                StatusCodes.Status503ServiceUnavailable,
                $$"""{"health":"false","reason":"{{escaped}}"}""" + "\n"
            ),
            _ => (StatusCodes.Status503ServiceUnavailable, reason + "\n"),
        };
        http.Response.StatusCode = code;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(text);
    }
}
