using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Lets HTTP/2 clients close first when the server stops. Kestrel closes a connection right after its GOAWAY frame. A
/// client that then writes, for example a ping, gets an error and drops the answers that it has not read yet.
/// </summary>
public static class LingeringClose
{
    /// <summary>
    /// Applies <see cref="GrpcKestrelOptions.CloseTime"/>. Call it after adding TLS or clear text to the endpoint.
    /// </summary>
    public static void UseLingeringClose(this ListenOptions listen, GrpcKestrelOptions options)
    {
        if (options.CloseTime > TimeSpan.Zero)
            listen.Use(next =>
                connection => IsHttp2(connection) ? RunAsync(connection, options, next) : next(connection)
            );
    }

    private static bool IsHttp2(ConnectionContext connection) =>
        connection.Features.Get<ITlsApplicationProtocolFeature>() is { } negotiated
        && negotiated.ApplicationProtocol.Span.SequenceEqual("h2"u8);

    private static async Task RunAsync(
        ConnectionContext connection,
        GrpcKestrelOptions options,
        ConnectionDelegate next
    )
    {
        var transport = connection.Transport;
        connection.Transport = new KeptOpen(transport);
        await next(connection).ConfigureAwait(false);
        if (
            connection.Features.Get<IConnectionLifetimeNotificationFeature>() is
            { ConnectionClosedRequested.IsCancellationRequested: true }
        )
            await Task.Delay(options.CloseTime, options.Time, connection.ConnectionClosed)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        await transport.Input.CompleteAsync().ConfigureAwait(false);
    }

    private sealed class KeptOpen(IDuplexPipe transport) : PipeReader, IDuplexPipe
    {
        public PipeReader Input => this;

        public PipeWriter Output => transport.Output;

        public override bool TryRead(out ReadResult result) => transport.Input.TryRead(out result);

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            transport.Input.ReadAsync(cancellationToken);

        public override void AdvanceTo(SequencePosition consumed) => transport.Input.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            transport.Input.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => transport.Input.CancelPendingRead();

        public override void Complete(Exception? exception = null)
        {
            // Keep the input open, or the client's next bytes would end the connection.
        }
    }
}
