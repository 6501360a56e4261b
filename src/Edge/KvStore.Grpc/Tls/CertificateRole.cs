namespace KvStore.Grpc;

/// <summary>How a certificate is used. Its extended key usage must allow it.</summary>
internal enum CertificateRole
{
    Server,
    Client,
}
