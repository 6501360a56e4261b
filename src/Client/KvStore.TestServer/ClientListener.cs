using KvStore.Api;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.TestServer;

/// <summary>
/// Serves gRPC and HTTP for a member. It runs in the user's process, so it reads no configuration, writes no log and
/// handles no signals.
/// </summary>
internal sealed class ClientListener : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly WebApplication _application;

    public ClientListener(EtcdServices services, ReservedPorts ports, AnswerLosses losses)
    {
        // This member has no memory budget, so, like etcd, it does not limit streams.
        var limits = new GrpcKestrelOptions { StreamsPerConnectionMax = int.MaxValue };
        var builder = WebApplication.CreateEmptyBuilder(
            new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory }
        );
        builder.Services.AddSingleton<IHostLifetime, NoSignals>();
        builder
            .WebHost.UseKestrelCore()
            .UseSockets(sockets => sockets.CreateBoundListenSocket = ports.SocketOf)
            .ConfigureKestrel(kestrel =>
            {
                GrpcKestrel.Configure(kestrel, limits);
                foreach (var address in ports.Addresses)
                    kestrel.Listen(address, listen => listen.UseClearText(limits));
            });
        var grpc = new GrpcMiddleware(
            services.Table,
            new GrpcMiddlewareOptions
            {
                Stopping = _stopping.Token,
                Admit = call => NoPeers.AddsMember(call) ? NoPeers.Refusal : services.Admit(call),
                AdmitRequest = losses.Admit,
                OnFinished = (call, status) => services.Record(call, status, TimeProvider.System.GetTimestamp()),
            }
        );
        var http = new HttpEndpoints(
            services,
            () => MetricsAsync(services),
            variables: null,
            new JsonGateway(grpc),
            grpc.Options.Answers
        );
        var access = new AccessControl(services, new AccessOptions());
        _application = builder.Build();
        _application.UseGrpc(grpc).Run(context => access.InvokeAsync(context, http.AnswerAsync));
    }

    public Task StartAsync(CancellationToken cancellationToken) => _application.StartAsync(cancellationToken);

    /// <summary>Breaks the connections without waiting for their calls.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _application.StopAsync(_stopping.Token).ConfigureAwait(false);
        await _application.DisposeAsync().ConfigureAwait(false);
        _stopping.Dispose();
    }

    private static async Task<string> MetricsAsync(EtcdServices services)
    {
        await services.Metrics.RefreshAsync().ConfigureAwait(false);
        var text = new PrometheusText();
        services.Metrics.WriteTo(text);
        return text.ToString();
    }

    /// <summary>Replaces the host's default, which would keep Ctrl+C and SIGTERM from ending the process.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
