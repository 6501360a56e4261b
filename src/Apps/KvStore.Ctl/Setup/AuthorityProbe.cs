using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Ctl;

/// <summary>
/// What a TLS handshake with a client certificate shows of a member's CAs. It needs no user and no majority, and it
/// works with expired certificates.
/// </summary>
/// <param name="Shown">The member's certificate.</param>
/// <param name="IsAccepted">Whether the member has accepted the client's certificate.</param>
internal sealed record AuthorityProbe(X509Certificate2 Shown, bool IsAccepted)
{
    /// <summary>Null if nothing answers in time. No data is sent, so the caller judges the certificate.</summary>
    public static async Task<AuthorityProbe?> RunAsync(
        EndpointName name,
        SslStreamCertificateContext client,
        CancellationToken limit
    )
    {
        X509Certificate2? shown = null;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = name.Address.Host,
            ApplicationProtocols = [SslApplicationProtocol.Http2],
            AllowTlsResume = false,
            CertificateChainPolicy = HandshakePolicy.Create(),
            ClientCertificateContext = client,
            RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            {
                shown = certificate is null ? null : new X509Certificate2(certificate);
                return shown is not null;
            },
        };
        try
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(SeenHandshake.AddressOf(name), limit);
            await using var stream = new DialedTlsStream(new NetworkStream(socket));
            await stream.AuthenticateAsClientAsync(options, limit);
            await stream.ExchangePrefaceAsync(limit);
            return new AuthorityProbe(shown!, IsAccepted: true);
        }
        catch (Exception failed) when (failed is SocketException or IOException or AuthenticationException)
        {
            return shown is null ? null : new AuthorityProbe(shown, IsAccepted: false);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }
}
