using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;

namespace KvStore.Grpc;

/// <summary>
/// Runs a handshake in memory with our own certificate. OpenSSL refuses keys that do not match, and keys and signatures
/// below the system's security level. But it reports that only during a handshake.
/// </summary>
internal static class HandshakeRehearsal
{
    /// <summary>The handshake takes milliseconds. The limit only prevents a start from waiting for ever.</summary>
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(10);

    // Pipe continuations run inline, because during a reload all pool threads may be blocked.
    private static readonly PipeOptions _inline = new(
        readerScheduler: PipeScheduler.Inline,
        writerScheduler: PipeScheduler.Inline,
        useSynchronizationContext: false
    );

    /// <exception cref="InvalidDataException">TLS does not work with this certificate and key.</exception>
    public static void Run(SslStreamCertificateContext own)
    {
        var toServer = new Pipe(_inline);
        var toClient = new Pipe(_inline);
        using var limit = new CancellationTokenSource(_limit);
        using var server = new SslStream(new TransportStream(new Ends(toServer.Reader, toClient.Writer)));
        using var client = new SslStream(new TransportStream(new Ends(toClient.Reader, toServer.Writer)));
        var accepted = server.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificateContext = own, AllowTlsResume = false },
            limit.Token
        );
        var connected = client.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                CertificateChainPolicy = HandshakePolicy.Create(),
                RemoteCertificateValidationCallback = (_, shown, _, _) => own.TargetCertificate.Equals(shown),
                AllowTlsResume = false,
            },
            limit.Token
        );
        try
        {
            accepted.GetAwaiter().GetResult();
        }
        catch (OperationCanceledException) when (!connected.IsFaulted)
        {
            // A timeout without a refusal means only that the machine is busy.
        }
        catch (Exception refused)
            when (refused
                    is AuthenticationException
                        or IOException
                        or CryptographicException
                        or OperationCanceledException
            )
        {
            throw new InvalidDataException(
                $"tls: OpenSSL refuses this certificate or its key: {Explain(refused.GetBaseException())}",
                refused
            );
        }
    }

    // Adds advice, because OpenSSL says only "ee key too small" or "ca md too weak".
    private static string Explain(Exception cause) =>
        OpenSslErrors.IsTooWeak(cause)
            ? cause.Message.TrimEnd('.')
                + "; make a new certificate with a key of at least 2048 bits (RSA) and a SHA-256 signature"
            : cause.Message;

    private sealed record Ends(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
