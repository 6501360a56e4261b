namespace KvStore.Grpc;

/// <summary>How a certificate is used. Its extended key usage must allow it.</summary>
public enum CertificateRole
{
    Server,
    Client,
}
