using System.Security.Cryptography.X509Certificates;
using KvStore.Api;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Logs and publishes when the member's certificates and CAs expire. Of each file, the certificate that expires first
/// counts. Changed files are read again, as for a handshake. Any thread.
/// </summary>
internal sealed class CertificateExpiry(
    IReadOnlyList<(string Path, TlsMaterialSource Source)> files,
    ILogger logger,
    TimeProvider time
)
{
    /// <summary>The Prometheus alert CertificateExpires uses the same 30 days.</summary>
    private static readonly TimeSpan _warnBefore = TimeSpan.FromDays(30);

    private static readonly TimeSpan _warnInterval = TimeSpan.FromHours(1);

    private volatile (string Path, TlsMaterial Material)[] _read =
    [
        .. files.Select(static file => (file.Path, file.Source.Current())),
    ];

    /// <summary>Logs the certificates that have expired or expire soon.</summary>
    public void Log()
    {
        foreach (var (path, certificate) in FirstToExpire())
            Log(path, certificate, logger, time.GetUtcNow());
    }

    /// <summary>Checks the certificates now, and then every hour.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            Log();
            await Task.Delay(_warnInterval, time, stopping);
            await RefreshAsync().WaitAsync(stopping);
        }
    }

    /// <summary>Rereads changed files. If a read hangs, that file's previous certificates are kept.</summary>
    public async Task RefreshAsync() =>
        _read = await Task.WhenAll(
            files.Select(static async file => (file.Path, await file.Source.CurrentAsync(CancellationToken.None)))
        );

    public void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.CertificateExpirationTimestampSeconds);
        foreach (var (path, certificate) in FirstToExpire())
            text.Sample(PrometheusText.Label("file", path), EndOf(certificate).ToUnixTimeSeconds());
    }

    /// <summary>Checks the certificates that a listener has just reloaded from these files.</summary>
    public static void LogReloaded(TlsSettings paths, TlsMaterial material, ILogger logger, DateTimeOffset now)
    {
        Log(paths.Certificate, CertificatesOf(material).MinBy(EndOf)!, logger, now);
        if (material.Authorities is { } authorities)
            Log(paths.TrustedAuthorities, authorities.MinBy(EndOf)!, logger, now);
    }

    private static void Log(string path, X509Certificate2 certificate, ILogger logger, DateTimeOffset now)
    {
        var left = EndOf(certificate) - now;
        (string, object?)[] fields =
        [
            ("file", path),
            ("subject", certificate.Subject),
            ("not-after", EndOf(certificate)),
        ];
        if (left < TimeSpan.Zero)
            logger.Fail("a certificate has expired, so new connections that need it fail; replace it", fields);
        else if (left < _warnBefore)
            logger.Warn("a certificate expires within 30 days; replace it", fields);
    }

    // One result for each file, although several flags may name the same file.
    private IEnumerable<(string Path, X509Certificate2 Certificate)> FirstToExpire() =>
        _read
            .GroupBy(static file => file.Path, StringComparer.Ordinal)
            .Select(static uses =>
                (uses.Key, uses.SelectMany(static use => CertificatesOf(use.Material)).MinBy(EndOf)!)
            );

    private static IEnumerable<X509Certificate2> CertificatesOf(TlsMaterial material) =>
        material.OwnContext is { } own
            ? own.IntermediateCertificates.Prepend(own.TargetCertificate)
            : material.Authorities!;

    private static DateTimeOffset EndOf(X509Certificate2 certificate) => new(certificate.NotAfter.ToUniversalTime());
}
