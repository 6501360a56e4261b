using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Proxy;

/// <summary>
/// The proxy's client certificate. Members treat its common name as a user, whose permissions every client without a
/// token would get. Thread-safe.
/// </summary>
internal sealed class OwnCertificate(TlsClientOptions? tls)
{
    private readonly TlsMaterialSource? _files = tls?.CertificateFile is null
        ? null
        : new(new TlsFiles(tls.CertificateFile, tls.KeyFile, null, null));
    private volatile bool _hasHadName;

    /// <summary>Reads the certificate's common name; empty if there is none. Blocks, so it is for startup.</summary>
    public string Name() => _files is null ? "" : NameOf(_files.Current());

    /// <summary>
    /// True if the certificate has ever had a common name, because open connections keep the old certificate when the
    /// file changes. Also true while reading the file hangs.
    /// </summary>
    internal async ValueTask<bool> MayHaveNameAsync(CancellationToken cancellationToken)
    {
        if (_files is null || _hasHadName)
            return _hasHadName;
        var material = await _files.CurrentAsync(cancellationToken);
        if (NameOf(material).Length > 0)
            _hasHadName = true;
        return _hasHadName || material.MayBeOutdated;
    }

    private static string NameOf(TlsMaterial material) => CertificateNames.CommonName(material.Certificate!) ?? "";
}
