using System.Diagnostics;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Node;
using KvStore.Primitives;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server;

/// <summary>
/// Answers health probes with "alive, but not ready" before the member takes part: its data is being converted, or
/// a member waits without data, for a store, or behind a fence.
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

    private static readonly TimeSpan _logInterval = TimeSpan.FromSeconds(30);

    private WebApplication? _metrics;
    private volatile RequestDelegate? _member;
    private volatile Func<string>? _metricsPage;
    private volatile StartupProbeGrace? _grace;
    private long _loggedAt;

    /// <summary>Why the member is not ready. The start sets it, and the threads of probes read it.</summary>
    public string Reason { get; set; } = "";

    /// <summary>Listens on --listen-metrics-urls until this object is disposed.</summary>
    public async Task StartAsync(string reason)
    {
        Reason = reason;
        if (options.ListenMetrics.Count > 0)
            _metrics ??= await ListenAsync(options.ListenMetrics, ClientListeners.MetricsUrls, speaksHttp2: true);
    }

    /// <summary>Tells probes why the member waits. Logs the reason when it changes, and again at intervals.</summary>
    public async Task ShowWaitAsync(string reason, IReadOnlyList<AskedPeer> peers)
    {
        var isLogged = reason == Reason && Stopwatch.GetElapsedTime(_loggedAt) < _logInterval;
        await StartAsync(reason);
        if (isLogged)
            return;
        _loggedAt = Stopwatch.GetTimestamp();
        var errors = string.Join("; ", AskedPeer.ErrorsOf(peers));
        logger.Warn(reason, [("data-dir", options.DataDirectory), ("errors", errors), .. options.RepairAdviceFields]);
    }

    /// <summary>Answers /metrics as a member that waits for a store. During other waits, /metrics fails.</summary>
    public void ShowStoreless(MemberId self)
    {
        _metricsPage = () => StorelessMetrics.Of(self);
        _grace = new StartupProbeGrace(TimeProvider.System);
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
    /// Waits for the conversion. If it takes long, the client ports answer probes too, but no gRPC calls. That includes
    /// a port that otherwise serves only gRPC, because kvctl knows no other address of the member.
    /// </summary>
    public async Task DuringAsync(Task conversion)
    {
        WebApplication? clients = null;
        WebApplication? httpClients = null;
        try
        {
            await conversion.WaitAsync(_longConversion).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!conversion.IsCompleted)
            {
                clients = await ListenAsync(options.ListenClient, ClientListeners.ClientUrls, speaksHttp2: false);
                if (options.ListenClientHttp is [_, ..] urls)
                    httpClients = await ListenAsync(urls, ClientListeners.HttpUrls, speaksHttp2: false);
            }
        }
        finally
        {
            // Wait even if the port could not be opened: the caller must not release etcd's locks during the
            // conversion.
            await conversion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Listeners.StopAsync(clients);
            await Listeners.StopAsync(httpClients);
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
        if (http.Request.Path.Value == "/metrics" && _metricsPage is { } page)
        {
            http.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
            return http.Response.WriteAsync(page());
        }

        var reason = Reason;
        var escaped = JsonEncodedText.Encode(reason, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
        var isSerializable = http.Request.Query["serializable"] == "true";
        var (isOK, text) = http.Request.Path.Value switch
        {
            "/livez" or "/livez/serializable_read" => (true, "ok\n"),
            "/health" when isSerializable => (true, """{"health":"true","reason":""}"""),
            "/health" => (false, $$"""{"health":"false","reason":"{{escaped}}"}""" + "\n"),
            _ => (false, reason + "\n"),
        };
        var passes = _grace?.Passes(http.Request.Headers.UserAgent.ToString(), isOK) ?? isOK;
        http.Response.StatusCode = passes ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(text);
    }
}
