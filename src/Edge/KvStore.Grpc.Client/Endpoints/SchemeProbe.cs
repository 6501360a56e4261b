using System.Net.Security;
using System.Security.Authentication;

namespace KvStore.Grpc.Client;

/// <summary>
/// Finds out whether a server uses TLS. After a wrong scheme, servers just close the connection, as a port forwarder
/// does while its server is starting. Only an answer to the other scheme proves that the configuration is wrong. A
/// probe sends no request and no certificate.
/// </summary>
internal static class SchemeProbe
{
    /// <summary>
    /// Returns a failure if the server answers with the other scheme (TLS or clear text); otherwise null.
    /// </summary>
    public static async Task<DialException?> RunAsync(
        DialedStream connection,
        EndpointName name,
        CancellationToken cancellationToken
    )
    {
        var clear = name.SocketPath is null ? "http" : "unix";
        var secure = name.SocketPath is null ? "https" : "unixs";
        if (name.IsTls)
        {
            await connection.ExchangePrefaceAsync(cancellationToken).ConfigureAwait(false);
            return connection.BeginsWithFrame()
                ? new DialException(
                    ConnectionCause.Scheme,
                    $"the server does not use TLS; use {clear}://, or give the server a certificate"
                )
                : null;
        }

        return await SendsCertificateAsync(connection, name.Address.Host, cancellationToken).ConfigureAwait(false)
            ? new DialException(ConnectionCause.Scheme, $"the server uses TLS; use {secure}://")
            : null;
    }

    private static async Task<bool> SendsCertificateAsync(
        Stream connection,
        string host,
        CancellationToken cancellationToken
    )
    {
        var isSent = false;
        using var ssl = new SslStream(connection);
        var parameters = new SslClientAuthenticationOptions
        {
            TargetHost = host,
            CertificateChainPolicy = HandshakePolicy.Create(),
            RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            {
                isSent = certificate is not null;
                return false;
            },
        };
        try
        {
            await ssl.AuthenticateAsClientAsync(parameters, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception ended) when (ended is AuthenticationException or IOException)
        {
            // The handshake always fails, because the probe accepts no certificate.
        }

        return isSent;
    }
}
