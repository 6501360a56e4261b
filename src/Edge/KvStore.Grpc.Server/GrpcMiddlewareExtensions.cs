using Microsoft.AspNetCore.Builder;

namespace KvStore.Grpc.Server;

public static class GrpcMiddlewareExtensions
{
    /// <summary>
    /// Answers the methods in the table. Other requests go to the middleware that is added after this one.
    /// </summary>
    public static IApplicationBuilder UseGrpc(this IApplicationBuilder app, GrpcMiddleware middleware) =>
        app.Use(next => context => middleware.InvokeAsync(context, next));

    /// <inheritdoc cref="UseGrpc(IApplicationBuilder, GrpcMiddleware)"/>
    public static IApplicationBuilder UseGrpc(
        this IApplicationBuilder app,
        GrpcServiceTable table,
        GrpcMiddlewareOptions options
    ) => app.UseGrpc(new GrpcMiddleware(table, options));
}
