using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Ctl;

/// <summary>
/// What only a TLS handshake shows, not a status or etcd's metrics: when the server's certificate expires, and whether
/// it asks for a client certificate. etcd and KvStore ask only if they require one.
/// </summary>
internal sealed record SeenHandshake(DateTimeOffset Expires, bool RequiresCertificate)
{
    /// <summary>
    /// Makes a handshake; null if no certificate arrived. No data is sent, so the certificate is not verified. The
    /// client's certificate is presented, because members log failed handshakes.
    /// </summary>
    public static async Task<SeenHandshake?> RunAsync(
        EndpointName name,
        TlsClientOptions? tls,
        CancellationToken cancellation
    )
    {
        var expires = (DateTimeOffset?)null;
        var isAsked = false;
        try
        {
            var files = tls?.Loaded
                ?? new TlsMaterialSource(new TlsFiles(tls?.CertificateFile, tls?.KeyFile, CaFile: null, CrlFile: null));
            var own = (await files.CurrentAsync(cancellation)).Certificate;
            using var socket = name.SocketPath is null
                ? new Socket(SocketType.Stream, ProtocolType.Tcp)
                : new(AddressFamily.Unix, SocketType.Stream, default);
            await socket.ConnectAsync(AddressOf(name), cancellation);
            using var stream = new SslStream(new NetworkStream(socket));
            await stream.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    TargetHost = tls?.ServerName ?? name.Address.Host,
                    ApplicationProtocols = [SslApplicationProtocol.Http11, SslApplicationProtocol.Http2],
                    AllowTlsResume = false,
                    CertificateChainPolicy = HandshakePolicy.Create(),
                    RemoteCertificateValidationCallback = (_, shown, _, _) =>
                        (expires = shown is X509Certificate2 leaf ? Certificates.EndOf(leaf) : null) is not null,
                    // .NET calls this before the handshake, and again with the server's certificate if the server asks
                    // for ours.
                    LocalCertificateSelectionCallback = (_, _, _, server, issuers) =>
                        (isAsked |= server is not null || issuers.Length > 0) ? own! : null!,
                },
                cancellation
            );
        }
        catch (Exception failed)
            when (failed
                    is SocketException
                        or IOException
                        or AuthenticationException
                        or CryptographicException
                        or InvalidDataException
                        or UnauthorizedAccessException
                        or ArgumentException
                        or OperationCanceledException
            )
        {
            // A certificate that arrived before the failure still counts.
        }

        return expires is { } end ? new SeenHandshake(end, isAsked) : null;
    }

    public static EndPoint AddressOf(EndpointName name) =>
        name switch
        {
            { SocketPath: { } path } => new UnixDomainSocketEndPoint(path),
            { Host: "0.0.0.0" or "[::]" } => new DnsEndPoint("localhost", name.Port),
            _ => IPAddress.TryParse(name.Host, out var address)
                ? new IPEndPoint(address, name.Port)
                : new DnsEndPoint(name.Host, name.Port),
        };
}
