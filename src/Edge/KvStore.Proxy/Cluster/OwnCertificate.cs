using KvStore.Grpc;
using KvStore.Grpc.Client;

namespace KvStore.Proxy;

/// <summary>
/// The certificate that the proxy shows to members. They take its common name for a user, so every client without a token would have that
/// user's permissions. Thread-safe.
/// </summary>
public sealed class OwnCertificate(TlsClientOptions? tls)
{
    private readonly TlsMaterialSource? _files = tls?.CertificateFile is null ? null : new(new TlsFiles(tls.CertificateFile, tls.KeyFile, null, null));
    private volatile bool _hasHadName;

    /// <summary>The common name in the file as it is now. Empty: none.</summary>
    public string Name() => _files?.Current().Certificate is { } certificate ? CertificateNames.CommonName(certificate) ?? "" : "";

    /// <summary>The file may be replaced at any time, and a connection keeps the certificate that it began with.</summary>
    internal bool HasHadName()
    {
        if (!_hasHadName && Name().Length > 0)
            _hasHadName = true;
        return _hasHadName;
    }
}
