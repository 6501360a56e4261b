using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Server.Tests;

/// <summary>Takes spans as an OpenTelemetry collector does (OTLP over gRPC) and keeps the messages.</summary>
internal sealed class SpanCollector : IAsyncDisposable
{
    private const string ExportPath = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

    private readonly WebApplication _app;
    private readonly ConcurrentQueue<string> _messages = new();
    private TaskCompletionSource _arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private SpanCollector(WebApplication app) => _app = app;

    /// <summary>The collector's address, as host:port.</summary>
    public string Address =>
        new Uri(
            _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.First()
        ).Authority;

    /// <summary>The gRPC status of each answer.</summary>
    public string Status { get; set; } = "0";

    /// <summary>The header of that name in the last call.</summary>
    public string? Authorization { get; private set; }

    /// <summary>Listens on a loopback port, or else at the socket file.</summary>
    public static async Task<SpanCollector> StartAsync(string? socketFile = null)
    {
        EndPoint address = socketFile is null
            ? new IPEndPoint(IPAddress.Loopback, 0)
            : new UnixDomainSocketEndPoint(socketFile);
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(kestrel => kestrel.Listen(address, listen => listen.Protocols = HttpProtocols.Http2));
        var collector = new SpanCollector(builder.Build());
        collector._app.Run(collector.ExportAsync);
        await collector._app.StartAsync();
        return collector;
    }

    /// <summary>
    /// Waits for an exported message that contains all of the texts. Messages are decoded with one character per byte.
    /// </summary>
    public async Task<string> MessageWithAsync(TimeSpan limit, params string[] texts)
    {
        using var patience = new CancellationTokenSource(limit);
        while (true)
        {
            var arrived = Volatile.Read(ref _arrived).Task;
            if (
                _messages.FirstOrDefault(message =>
                    texts.All(text => message.Contains(text, StringComparison.Ordinal))
                ) is
                { } found
            )
                return found;
            await arrived.WaitAsync(patience.Token);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
    }

    private async Task ExportAsync(HttpContext http)
    {
        http.Request.Path.Value.Should().Be(ExportPath);
        using var body = new MemoryStream();
        await http.Request.Body.CopyToAsync(body);
        Authorization = http.Request.Headers.Authorization;
        _messages.Enqueue(Encoding.Latin1.GetString(body.ToArray()));
        http.Response.ContentType = "application/grpc";
        http.Response.DeclareTrailer("grpc-status");
        await http.Response.Body.WriteAsync(new byte[5]); // An empty gRPC message is five zero bytes.
        http.Response.AppendTrailer("grpc-status", Status);
        Interlocked
            .Exchange(ref _arrived, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
            .SetResult();
    }
}
