using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Server;

/// <summary>What a client has sent in its handshake, and with which files that was last checked.</summary>
internal sealed class ShownCertificate(X509Certificate2 leaf, X509Chain? chain, TlsMaterial material, DateTimeOffset at)
{
    private readonly ReadOnlyMemory<byte> _leaf = leaf.RawDataMemory;
    private readonly ReadOnlyMemory<byte>[] _others =
    [
        .. (chain?.ChainPolicy.ExtraStore ?? []).Select(static other => other.RawDataMemory),
    ];

    private TlsMaterial _checkedWith = material;

    /// <summary>Empty if there is none.</summary>
    public string CommonName { get; } = CertificateNames.CommonName(leaf) ?? "";

    public bool WasCheckedWith(TlsMaterial files) =>
        ReferenceEquals(files.Trusted, _checkedWith.Trusted) && ReferenceEquals(files.Revoked, _checkedWith.Revoked);

    /// <summary>Null if the certificate is accepted with these files, now or at the time of its handshake.</summary>
    public string? CheckAgain(TlsMaterial files, DateTimeOffset now)
    {
        _checkedWith = files;
        var facts = CertificateFacts.Read(_leaf);
        var others = Array.ConvertAll(_others, CertificateFacts.Read);
        string? RefusalAt(DateTimeOffset moment) =>
            CertificateCheck.Refusal(
                facts,
                others,
                files.Trusted!,
                files.Revoked,
                CertificateRole.Client,
                host: null,
                moment
            );

        return RefusalAt(at) is null ? null : RefusalAt(now);
    }
}
