using System.Text;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Grpc.Server;

public static class GrpcKestrel
{
    /// <summary>Sets the limits of the whole server. Call it once, before the endpoints are added.</summary>
    public static void Configure(KestrelServerOptions kestrel, GrpcKestrelOptions options)
    {
        kestrel.AddServerHeader = false;
        kestrel.AllowAlternateSchemes = true;
        // As in Go's server, the host in an absolute target counts, whatever the Host header says.
        kestrel.AllowHostHeaderOverride = true;
        // One character per byte: so a header value that is not valid UTF-8 reaches the handler instead of ending the
        // connection.
        kestrel.RequestHeaderEncodingSelector = static name => SentHost.EncodingFor(name) ?? Encoding.Latin1;

        var limits = kestrel.Limits;
        limits.RequestHeadersTimeout = options.HeadersTimeout;
        limits.KeepAliveTimeout = options.IdleTimeout;
        limits.MaxRequestLineSize = options.RequestLineBytesMax;
        limits.MaxRequestHeadersTotalSize = options.RequestHeaderBytesMax;
        limits.MaxRequestHeaderCount = options.RequestHeadersMax;
        limits.MaxResponseBufferSize = options.ResponseBufferBytes;
        // No minimum data rate, because a watch may be silent for hours in both directions. Pings detect dead
        // connections.
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        // No limit for the whole body, because each message has one. HTTP/1.1 handlers set their own limit.
        limits.MaxRequestBodySize = null;

        // Kestrel derives other limits by multiplying this one, which must not overflow.
        limits.Http2.MaxStreamsPerConnection = Math.Min(options.StreamsPerConnectionMax, int.MaxValue / 8);
        limits.Http2.InitialStreamWindowSize = options.StreamWindowBytes;
        limits.Http2.InitialConnectionWindowSize = options.ConnectionWindowBytes;
        // A single header above its limit ends the connection, but headers above the total limit only fail the call. So
        // the limit for a single header is higher.
        limits.Http2.MaxRequestHeaderFieldSize = 2 * options.RequestHeaderBytesMax;
        limits.Http2.KeepAlivePingDelay = options.KeepAliveInterval;
        limits.Http2.KeepAlivePingTimeout = options.KeepAliveTimeout;
    }

    /// <summary>Makes an endpoint accept HTTP/1.1 and HTTP/2 (with prior knowledge) without TLS.</summary>
    public static void UseClearText(this ListenOptions listen, GrpcKestrelOptions options) =>
        KestrelPreface.Use(listen, options);

    /// <summary>
    /// Whether a request came over TLS. The scheme of an HTTP/2 request does not show that, because the client can send
    /// any.
    /// </summary>
    public static bool IsEncrypted(HttpContext http) => http.Features.Get<ITlsConnectionFeature>() is TlsSession;

    /// <summary>Makes an endpoint accept HTTP/1.1 and HTTP/2 over TLS (ALPN).</summary>
    public static void UseTls(this ListenOptions listen, TlsServerOptions tls, GrpcKestrelOptions options) =>
        KestrelTls.Use(listen, tls, options, takesClearText: false);

    /// <summary>Accepts TLS and clear text on one port, for URLs that differ only in their schemes.</summary>
    public static void UseTlsOrClearText(this ListenOptions listen, TlsServerOptions tls, GrpcKestrelOptions options) =>
        KestrelTls.Use(listen, tls, options, takesClearText: true);

    /// <summary>Hands a connection to Kestrel once its protocol is known, with or without TLS.</summary>
    internal static Task ServeAsync(
        ConnectionContext connection,
        bool isHttp2,
        GrpcKestrelOptions options,
        ConnectionDelegate next
    ) => isHttp2 ? Http2Filter.RunAsync(connection, options, next) : HalfClose.RunAsync(connection, options.Time, next);
}
