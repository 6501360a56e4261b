using System.Net;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Grpc.Testing;

/// <summary>A Kestrel server with one gRPC middleware, by default on a free port.</summary>
public sealed class GrpcHost : IAsyncDisposable
{
    private readonly WebApplication _app;

    private GrpcHost(WebApplication app, GrpcMiddleware middleware)
    {
        _app = app;
        Middleware = middleware;
        var address = app
            .Services.GetRequiredService<IServer>()
            .Features.Get<IServerAddressesFeature>()!
            .Addresses.Single();
        Port = new Uri(address).Port;
    }

    public GrpcMiddleware Middleware { get; }

    public int Port { get; }

    public string Endpoint => $"http://127.0.0.1:{Port}";

    public string TlsEndpoint => $"https://127.0.0.1:{Port}";

    public static async Task<GrpcHost> StartAsync(
        Action<GrpcServiceTable> fill,
        GrpcMiddlewareOptions? room = null,
        GrpcKestrelOptions? kestrel = null,
        TlsServerOptions? tls = null,
        int port = 0,
        RequestDelegate? rest = null,
        Action<string>? onRefused = null
    )
    {
        var table = new GrpcServiceTable();
        fill(table);
        var limits = kestrel ?? new GrpcKestrelOptions();
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        if (onRefused is not null)
            RefusalLog.AddTo(builder.Logging, limits.Time, (cause, _) => onRefused(cause), static _ => { });
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(options =>
            {
                GrpcKestrel.Configure(options, limits);
                options.Listen(IPAddress.Loopback, port, listen =>
                {
                    if (limits.Memory is { } memory)
                        memory.Count(listen, isTls: tls is not null, () => AddProtocols(listen, tls, limits));
                    else
                        AddProtocols(listen, tls, limits);
                });
            });
        builder.Services.Configure<Microsoft.Extensions.Hosting.HostOptions>(options =>
            options.ShutdownTimeout = TimeSpan.FromSeconds(1)
        );
        var app = builder.Build();
        var made = new GrpcMiddleware(table, room ?? new GrpcMiddlewareOptions());
        app.UseGrpc(made);
        app.Run(
            rest
                ?? (
                    context =>
                    {
                        context.Response.StatusCode = StatusCodes.Status404NotFound;
                        return context.Response.WriteAsync("plain " + context.Request.Protocol);
                    }
                )
        );
        await app.StartAsync();
        return new GrpcHost(app, made);
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
    }

    private static void AddProtocols(ListenOptions listen, TlsServerOptions? tls, GrpcKestrelOptions limits)
    {
        if (tls is null)
            listen.UseClearText(limits);
        else
            listen.UseTls(tls, limits);
    }
}
