using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Proxy;

/// <summary>
/// The certificate that the proxy shows to members. They take its common name for a user, so every client without a
/// token would have that user's permissions. Thread-safe.
/// </summary>
public sealed class OwnCertificate(TlsClientOptions? tls)
{
    private readonly TlsMaterialSource? _files = tls?.CertificateFile is null
        ? null
        : new(new TlsFiles(tls.CertificateFile, tls.KeyFile, null, null));
    private volatile bool _hasHadName;

    /// <summary>The common name in the file as it is now, for the start of the proxy. Empty: none.</summary>
    public string Name() => _files is null ? "" : NameOf(_files.Current());

    /// <summary>
    /// The file may be replaced at any time, and a connection keeps the certificate that it began with. While the file
    /// hangs, its name is unknown.
    /// </summary>
    internal async ValueTask<bool> MayHaveNameAsync(CancellationToken cancellationToken)
    {
        if (_files is null || _hasHadName)
            return _hasHadName;
        var material = await _files.CurrentAsync(cancellationToken).ConfigureAwait(false);
        if (NameOf(material).Length > 0)
            _hasHadName = true;
        return _hasHadName || material.MayBeOutdated;
    }

    private static string NameOf(TlsMaterial material) => CertificateNames.CommonName(material.Certificate!) ?? "";
}
