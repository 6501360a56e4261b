using System.Net;
using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Client;

/// <summary>
/// Runs the TLS handshake on a connection, with our own CAs and certificate, which are read again when their files
/// change. The HTTP handler's own TLS would keep the first certificate for ever, or send it without its intermediates.
/// One instance per endpoint; thread-safe.
/// </summary>
internal sealed class TlsClientHandshake(EndpointName name, TlsClientOptions options)
{
    /// <summary>
    /// All endpoints with the same options share the loaded certificates. So a new endpoint has certificates even while
    /// reading the files hangs.
    /// </summary>
    private static readonly ConditionalWeakTable<TlsClientOptions, TlsMaterialSource> _sources = [];

    private static readonly ConditionalWeakTable<TlsClientOptions, AdmittedConnections> _reviews = [];

    private readonly TlsMaterialSource _source = options.Loaded
        ?? _sources.GetValue(options, static tls => new TlsMaterialSource(
            new TlsFiles(tls.CertificateFile, tls.KeyFile, tls.CaFile, tls.CrlFile),
            tls.OnUnreadable,
            tls.OnReplaced
        )
        {
            Given = tls.GivenMaterial(),
        });

    /// <summary>
    /// A dialed connection cannot finish its calls before it closes. So an application's is reviewed only if it has
    /// asked for that with a revocation list.
    /// </summary>
    private bool IsReviewed => options.CrlFile is not null || options.OnRefused is not null;

    /// <summary>The certificates in use. Throws <see cref="DialException"/> if they could never be read.</summary>
    public async ValueTask<TlsMaterial> ReadFilesAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await _source.CurrentAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure)
            when (failure
                    is IOException
                        or UnauthorizedAccessException
                        or CryptographicException
                        or InvalidDataException
                        or ArgumentException
            )
        {
            var files = string.Join(
                ", ",
                new[] { options.CaFile, options.CertificateFile, options.KeyFile }.OfType<string>()
            );
            throw new DialException(
                ConnectionCause.CertificateFiles,
                $"tls: cannot load {files}: {failure.Message}",
                failure
            );
        }
    }

    public async ValueTask<DialedTlsStream> RunAsync(
        DialedStream clear,
        TlsMaterial files,
        Version http,
        DialAttempt attempt,
        CancellationToken cancellationToken
    )
    {
        attempt.Enter(DialStep.Handshake);
        var material = options.InsecureSkipVerify
            ? files
            : await TlsMaterialSource.WithTrustAsync(files, cancellationToken).ConfigureAwait(false);
        ShownCertificate? shown = null;
        string? refusal = null;
        var lacksCertificate = false;
        var isFinished = false;
        var ssl = new DialedTlsStream(clear);
        try
        {
            var parameters = Parameters(material, http, (certificate, chain) =>
            {
                refusal = Refusal(material, certificate, chain);
                if (IsReviewed && refusal is null && certificate is X509Certificate2 leaf)
                    shown = new ShownCertificate(leaf, chain, CertificateRole.Server, files, DateTimeOffset.UtcNow);
                return refusal is null;
            });
            if (material.OwnContext is null)
            {
                // .NET calls this before the handshake, and again with the server's certificate if the server asks for
                // ours.
                parameters.LocalCertificateSelectionCallback = (_, _, _, server, issuers) =>
                {
                    lacksCertificate |= server is not null || issuers.Length > 0;
                    return null!;
                };
            }

            await ssl.AuthenticateAsClientAsync(parameters, cancellationToken).ConfigureAwait(false);
            isFinished = true;
            attempt.Enter(DialStep.FirstAnswer);
            if (http == HttpVersion.Version20)
                await ssl.ExchangePrefaceAsync(cancellationToken).ConfigureAwait(false);
            if (shown is not null)
                Admit(clear, shown);
            return ssl;
        }
        catch (Exception failure) when (failure is AuthenticationException or IOException)
        {
            await ssl.DisposeAsync().ConfigureAwait(false);
            // After our refusal, .NET's own message says only that a callback refused the certificate.
            throw refusal is null
                ? DeferredRehearsal(material) ?? Explained(failure, material, lacksCertificate, isFinished)
                : new DialException(ConnectionCause.ServerCertificate, "tls: " + refusal);
        }
        catch
        {
            await ssl.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// A server whose certificate only expires keeps the connection, because no new one could replace it.
    /// </summary>
    private void Admit(DialedStream connection, ShownCertificate shown)
    {
        var review = _reviews.GetValue(options, tls => new AdmittedConnections(
            _source,
            TimeProvider.System,
            endsAtExpiry: false,
            tls.OnReviewFailed
        ));
        var admitted = new AdmittedConnection
        {
            Shown = shown,
            OnRefused = reason => options.OnRefused?.Invoke(name.Text, reason),
            Abort = connection.Abort,
        };
        connection.OnDisposed = () => review.Remove(admitted);
        review.Add(admitted);
    }

    /// <summary>The error of a rehearsal that was deferred, or null if our own certificate is not the cause.</summary>
    private DialException? DeferredRehearsal(TlsMaterial material)
    {
        if (!_source.DefersRehearsal || material.OwnContext is not { } own)
            return null;
        try
        {
            HandshakeRehearsal.Run(own);
            return null;
        }
        catch (InvalidDataException unusable)
        {
            return new DialException(ConnectionCause.CertificateFiles, unusable.Message, unusable);
        }
    }

    private static DialException Explained(
        Exception failure,
        TlsMaterial material,
        bool lacksCertificate,
        bool isFinished
    )
    {
        if (lacksCertificate)
            return new DialException(
                ConnectionCause.ClientCertificate,
                "tls: the server requires a client certificate",
                failure
            );
        if (OpenSslErrors.CertificateAlert(failure) is { } alert)
            return new DialException(
                ConnectionCause.ClientCertificate,
                $"tls: the server refused the client certificate: {alert}",
                failure
            );
        var text = isFinished
            ? "the server closed the connection after the handshake; it may have refused the client certificate"
            : $"handshake failed: {TransportErrors.Reason(failure)}";
        // With TLS 1.2, a server on .NET refuses a certificate during the handshake, with this general alert.
        if (!isFinished && OpenSslErrors.IsHandshakeFailure(failure))
            text += "; the server may have refused the ciphers or the client certificate";
        if (material.OwnContext?.TargetCertificate is { } own && DateFault(own) is { } fault)
            text += $"; {fault}";
        return new DialException(ConnectionCause.Handshake, "tls: " + text, failure)
        {
            IsFromTlsServer = isFinished || OpenSslErrors.IsAlert(failure),
        };
    }

    private static string? DateFault(X509Certificate2 own)
    {
        var now = DateTime.UtcNow;
        if (now > own.NotAfter.ToUniversalTime())
            return "the client certificate has expired";
        return now < own.NotBefore.ToUniversalTime() ? "the client certificate is not yet valid" : null;
    }

    private SslClientAuthenticationOptions Parameters(
        TlsMaterial material,
        Version http,
        Func<X509Certificate?, X509Chain?, bool> isAccepted
    ) =>
        new()
        {
            TargetHost = options.ServerName ?? name.Address.Host,
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            ApplicationProtocols =
            [
                http == HttpVersion.Version11 ? SslApplicationProtocol.Http11 : SslApplicationProtocol.Http2,
            ],
            CertificateChainPolicy = HandshakePolicy.Create(),
            // A resumed session would use the old certificates, which are wrong after a rotation or revocation.
            AllowTlsResume = false,
            ClientCertificateContext = material.OwnContext,
            RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
                options.InsecureSkipVerify || isAccepted(certificate, chain),
        };

    private string? Refusal(TlsMaterial material, X509Certificate? certificate, X509Chain? chain)
    {
        if (certificate is not X509Certificate2 leaf)
            return "the server sent no certificate";
        var expected = (options.ServerName ?? name.Host).Trim('[', ']');
        return CertificateCheck.Verify(leaf, chain, material, CertificateRole.Server, expected)
            ?? CertificateNames.Refusal(leaf, options.AllowedCommonNames, options.AllowedHostNames);
    }
}
