using System.Diagnostics;
using System.Text.Encodings.Web;
using System.Text.Json;
using KvStore.Node;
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

    private static readonly TimeSpan _logInterval = TimeSpan.FromSeconds(30);

    private WebApplication? _metrics;
    private volatile RequestDelegate? _member;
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
        var isSerializable = http.Request.Query["serializable"] == "true";
        var (isOK, text) = http.Request.Path.Value switch
        {
            "/livez" or "/livez/serializable_read" => (true, "ok\n"),
            "/health" when isSerializable => (true, """{"health":"true","reason":""}"""),
            "/health" => (false, $$"""{"health":"false","reason":"{{escaped}}"}""" + "\n"),
            _ => (false, reason + "\n"),
        };
        http.Response.StatusCode = isOK ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(text);
    }
}
