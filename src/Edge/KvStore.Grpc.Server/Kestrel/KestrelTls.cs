using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Grpc.Server;

/// <summary>
/// Adds TLS to an endpoint. Changed certificate files are read again, and every refused connection is reported with its
/// reason.
/// </summary>
internal static class KestrelTls
{
    /// <summary>
    /// The type of a TLS handshake record (RFC 8446, section 5.1). No HTTP method begins with this byte.
    /// </summary>
    private static readonly byte[] _handshake = [22];

    public static void Use(ListenOptions listen, TlsServerOptions tls, GrpcKestrelOptions options, bool takesClearText)
    {
        listen.Protocols = HttpProtocols.Http1AndHttp2;
        var handshake = new TlsHandshake(tls, options);
        handshake.Prepare();
        listen.Use(next =>
            connection =>
                takesClearText
                    ? ChooseAsync(connection, handshake, options, next)
                    : handshake.RunAsync(connection, next)
        );
    }

    /// <summary>Null if the connection ends or stays silent.</summary>
    public static ValueTask<bool?> BeginsWithHandshakeAsync(ConnectionContext connection, CancellationToken limit) =>
        KestrelPreface.BeginsWithAsync(connection.Transport.Input, _handshake, limit);

    /// <summary>
    /// Uses TLS if the first byte begins a handshake. Otherwise uses the clear-text path, which also closes silent
    /// connections.
    /// </summary>
    private static async Task ChooseAsync(
        ConnectionContext connection,
        TlsHandshake handshake,
        GrpcKestrelOptions options,
        ConnectionDelegate next
    )
    {
        if (
            await KestrelPreface.BeginsWithAsync(connection.Transport.Input, _handshake, options).ConfigureAwait(false)
            is true
        )
            await handshake.RunAsync(connection, next).ConfigureAwait(false);
        else
            await KestrelPreface.RunAsync(connection, options, next).ConfigureAwait(false);
    }
}
