using System.IO.Pipelines;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Accepts HTTP/1.1 and HTTP/2 with prior knowledge on one port without TLS. Kestrel chooses HTTP/2 only if TLS
/// negotiated it. So this code checks the first bytes, and if they are the HTTP/2 preface, it adds a feature that
/// reports "h2 was negotiated". It needs <see cref="KestrelServerOptions.AllowAlternateSchemes"/>, because Kestrel then
/// treats the connection as encrypted while its requests have the scheme `http`.
/// </summary>
internal static class KestrelPreface
{
    // Four bytes are enough: no HTTP/1.1 method begins with "PRI " (RFC 9113, section 3.4).
    private static readonly byte[] _http2 = "PRI "u8.ToArray();

    public static void Use(ListenOptions listen, GrpcKestrelOptions options)
    {
        listen.Protocols = HttpProtocols.Http1AndHttp2;
        listen.Use(next => connection => RunAsync(connection, options, next));
    }

    public static async Task RunAsync(ConnectionContext connection, GrpcKestrelOptions options, ConnectionDelegate next)
    {
        connection.Transport = new Duplex(
            new LostConnectionReader(connection.Transport.Input),
            connection.Transport.Output
        );
        if (await BeginsWithAsync(connection.Transport.Input, _http2, options).ConfigureAwait(false) is not { } isHttp2)
        {
            // Close a connection that sends nothing, or it would stay open for ever (CVE-2026-73500).
            connection.Abort(new ConnectionAbortedException("the client sent no data"));
            return;
        }

        if (isHttp2 && !options.SpeaksHttp2)
        {
            connection.Abort(new ConnectionAbortedException("this port does not speak HTTP/2"));
            return;
        }

        if (isHttp2)
        {
            var negotiated = new Negotiated();
            connection.Features.Set<ITlsConnectionFeature>(negotiated);
            connection.Features.Set<ITlsApplicationProtocolFeature>(negotiated);
        }

        await GrpcKestrel.ServeAsync(connection, isHttp2, options, next).ConfigureAwait(false);
    }

    /// <summary>Null if the bytes did not arrive in time or the connection ended first.</summary>
    public static async ValueTask<bool?> BeginsWithAsync(PipeReader input, byte[] start, GrpcKestrelOptions options)
    {
        if (input.TryRead(out var early) && Check(input, early, start) is { } known)
            return known;
        using var limit = new CancellationTokenSource(options.HandshakeTimeout, options.Time);
        return await BeginsWithAsync(input, start, limit.Token).ConfigureAwait(false);
    }

    /// <summary>Null if the connection ends or is cancelled before the bytes arrive.</summary>
    public static async ValueTask<bool?> BeginsWithAsync(PipeReader input, byte[] start, CancellationToken limit)
    {
        try
        {
            while (true)
            {
                var result = await input.ReadAsync(limit).ConfigureAwait(false);
                if (Check(input, result, start) is { } decided)
                    return decided;
                if (result.IsCompleted || result.IsCanceled)
                    return null;
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or IOException)
        {
            return null;
        }
    }

    // Consumes nothing, so that the next reader starts at the first byte.
    private static bool? Check(PipeReader input, in ReadResult result, byte[] start)
    {
        var buffer = result.Buffer;
        Span<byte> first = stackalloc byte[start.Length];
        var count = (int)Math.Min(buffer.Length, first.Length);
        System.Buffers.BuffersExtensions.CopyTo(buffer.Slice(0, count), first);
        if (!start.AsSpan().StartsWith(first[..count]))
        {
            input.AdvanceTo(buffer.Start, buffer.Start);
            return false;
        }

        if (count < first.Length)
        {
            input.AdvanceTo(buffer.Start, buffer.End);
            return null;
        }

        input.AdvanceTo(buffer.Start, buffer.Start);
        return true;
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class Negotiated : ITlsConnectionFeature, ITlsApplicationProtocolFeature
    {
        private static readonly byte[] _name = "h2"u8.ToArray();

        public ReadOnlyMemory<byte> ApplicationProtocol => _name;

        public X509Certificate2? ClientCertificate
        {
            get => null;
            set => throw new NotSupportedException("a connection without TLS has no certificate");
        }

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
            Task.FromResult<X509Certificate2?>(null);
    }
}
